// Tests of token renewal and followPoll. `fetch` and the clock are the test's: node tokens_and_polls.mjs

import assert from "node:assert/strict"
import { test } from "node:test"
import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"
import { followPoll } from "../../../clients/javascript/primetime-polls.js"

const START_S = 1_800_000_000, COLLECTOR = "http://collector.example"

for (const skewS of [0, -3600, 3600]) {
  test(`a token is renewed before it ends, on a phone whose clock is off by ${skewS} s`, async (context) => {
    let nowS = START_S, calls = 0, isDown = false, leftS
    context.mock.method(Date, "now", () => 1000 * (nowS + skewS))
    context.mock.method(globalThis, "fetch", async (url) => {
      leftS = /t=v1\.(\d+)/.exec(url)[1] - nowS
      return new Response(null, { status: 204, headers: { Date: new Date(1000 * nowS).toUTCString() } })
    })
    const token = () => (calls++, isDown ? Promise.reject(new Error("down")) : `v1.${nowS + 900}.quiz.ann.signature`)
    const client = new PrimetimeClient(COLLECTOR, { token })
    context.after(() => client.close())
    const voteAt = async (seconds) => {
      nowS = START_S + seconds
      await client.save({ show: "quiz", pos_ms: 1 })
      return [calls, leftS]
    }
    assert.deepEqual([await voteAt(0), await voteAt(700)], [[1, 900], [1, 200]])
    isDown = true
    assert.deepEqual([await voteAt(790), await voteAt(800)], [[2, 110], [2, 100]])
    isDown = false
    await voteAt(850)
    assert.deepEqual([await voteAt(910), await voteAt(5000)], [[3, 840], [4, 900]])
  })
}

for (const [allRounds, more] of [[false, []], [true, ["open"]]]) {
  test(`a follower keeps its interval before the opening, and sees corrections (allRounds: ${allRounds})`, async (context) => {
    const answers = [...Array(9).fill([]), [0, "closed"], [0, "open"], [1, "open"], [0, "final"], [1, "final"], [2, "open"]]
    const seen = [], timers = []
    context.mock.method(globalThis, "setTimeout", (read, ms) => timers.push([read, ms]))
    context.mock.method(globalThis, "clearTimeout", (number) => timers.splice(number - 1, 1))
    context.mock.method(globalThis, "fetch", async () => {
      const [revision, state] = answers.shift()
      return new Response(JSON.stringify({ revision, state, final: state === "final" }), { status: state ? 200 : 404 })
    })
    await new Promise((onTrouble) => followPoll(COLLECTOR, "quiz", "final", ({ state }) => seen.push(state), { allRounds, onTrouble }))
    for (const [read, ms] of timers) {
      assert.ok(ms <= 2500)
      if (answers.length) await read()
    }
    assert.deepEqual(seen, ["closed", "open", "final", ...more])
  })
}

for (const [kind, token, requests, outcome] of [["no", undefined, 1, "saved"], ["a fixed", "old", 1, "wrong"], ["a fetched", () => "old", 4, "wrong"]]) {
  test(`an unverified vote of a client with ${kind} token is sent ${requests} times, and then reported`, async (context) => {
    let nowMs = 0
    context.mock.method(performance, "now", () => (nowMs += 60000))
    const { mock } = context.mock.method(globalThis, "fetch", async () => new Response(null, { status: 204, headers: { "Primetime-Verified": "0 wrong" } }))
    const client = new PrimetimeClient(COLLECTOR, { token })
    context.after(() => client.close())
    await client.save({ show: "quiz", pos_ms: 1, type: "open" })
    const told = await client.save({ show: "quiz", pos_ms: 1, type: "vote" }).then(() => "saved", (error) => error.unverified)
    assert.deepEqual([told, mock.calls.length - 1], [outcome, requests])
    assert.match(client.trouble, /does not count/)
  })
}

test("a vote of another viewer does not take the token away while the backend hangs", async (context) => {
  const verified = (body) => (body.includes("guest") ? "0 stray" : "all"), tokens = ["ann"]
  context.mock.method(globalThis, "fetch", async (url, { body }) => new Response(null, { status: 204, headers: { "Primetime-Verified": verified(body) } }))
  const client = new PrimetimeClient(COLLECTOR, { token: () => tokens.pop() ?? new Promise(() => {}) })
  context.after(() => client.close())
  client.send({ show: "quiz", pos_ms: 1, type: "vote", user: "guest" })
  while (!client.trouble.includes("stray")) await new Promise(setImmediate)
  await client.save({ show: "quiz", pos_ms: 1, type: "vote", user: "ann" })
  assert.equal(client.waiting().length, 1)
})
