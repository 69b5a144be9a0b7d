// Tests of guests, shared storage and Ballot. `fetch` and the clock are the test's: node guests_and_ballots.mjs

import assert from "node:assert/strict"
import { test } from "node:test"
import { PrimetimeClient, newId } from "../../../clients/javascript/primetime-client.js"
import { Ballot } from "../../../clients/javascript/primetime-votes.js"

const VOTE = { show: "quiz", pos_ms: 1, user: "ann", type: "vote" }, OPEN = { ...VOTE, type: "open" }
const POLL = { show: "quiz", poll: "final", state: "open", round: 1, opened_ms: 1000, votes_per_viewer: 3 }
const hangs = () => new Promise(() => {})
const outcome = (saving) => saving.then(() => "saved", (error) => error.unverified ?? error.message)

async function until(condition) {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 5))
}

// Pages that share a storage, and a collector for which a viewer's name is their token.
function site(context, tokens = "marked") {
  const kept = new Map(), received = [], verified = [], clock = { nowMs: 1500 }
  const storage = {
    get length() { return kept.size },
    key: (index) => [...kept.keys()][index] ?? null,
    getItem: (key) => kept.get(key) ?? null,
    setItem: (key, value) => kept.set(key, value),
    removeItem: (key) => kept.delete(key),
  }
  context.mock.method(Math, "random", () => 0)
  context.mock.method(globalThis, "fetch", async (url, { body }) => {
    const events = JSON.parse(body), token = new URL(url).searchParams.get("t")
    if (tokens === "required" && token !== "ann") return new Response("no valid token", { status: 401 })
    received.push(...events)
    verified.push(...events.filter(({ user }) => user === token))
    const digits = events.map(({ user }) => Number(user === token)).join("")
    const verdict = digits.includes("0") ? `${digits} ${token ? "stray" : "none"}` : "all"
    return new Response(null, { status: 204, headers: { "Primetime-Verified": verdict, "Primetime-Received": clock.nowMs } })
  })
  function open(token, options) {
    const client = new PrimetimeClient("http://collector.example", { storage, token, timeoutMs: 60_000, ...options })
    context.after(() => leave(client))
    return client
  }
  return { open, kept, received, verified, clock }
}

function leave(client) {
  client.timeoutMs = 1
  return client.close()
}

for (const tokens of ["marked", "required"]) {
  test(`a guest costs one call, and votes after a login (${tokens})`, async (context) => {
    let answer = false, calls = 0, nowMs = 0
    context.mock.method(performance, "now", () => (nowMs += 3600_000))
    const { open, verified } = site(context, tokens), client = open(() => (calls++, answer))
    client.sleep = () => new Promise((resolve) => (client.wake = resolve)) // no pause ends by itself
    for (let count = 0; count < 5; count++) {
      assert.equal(await outcome(client.save(VOTE)), "none")
      assert.equal(await outcome(client.save(OPEN)), tokens === "marked" ? "saved" : "none")
    }
    assert.equal(calls, 1)
    answer = "ann"
    client.refreshToken()
    assert.deepEqual([await outcome(client.save(VOTE)), calls, verified.length], ["saved", 2, 1])
  })
}

for (const [kind, nothing] of [["nothing", () => null], ["an error 401", () => Promise.reject(new Error("the backend answered 401"))]]) {
  test(`after ${kind} from the backend, a vote asks again and is resent only with a token`, async (context) => {
    let answer = nothing, calls = 0
    context.mock.method(performance, "now", () => 1)
    const { open, received } = site(context), client = open(() => (calls++, answer()))
    for (let count = 0; count < 5; count++) await client.save(OPEN)
    assert.deepEqual([await outcome(client.save(VOTE)), calls, received.length], ["none", 2, 6])
    answer = () => "ann"
    assert.equal(await outcome(client.save(VOTE)), "saved")
  })
}

test("an answer from before the login is ignored", async (context) => {
  let answerLate
  const answers = [new Promise((resolve) => (answerLate = resolve)), "ann"], client = site(context).open(() => answers.shift())
  await until(() => answers.length === 1)
  client.refreshToken()
  await client.save(VOTE)
  answerLate(false)
  await new Promise(setImmediate)
  assert.equal(await outcome(client.save(VOTE)), "saved")
})

for (const [token, why] of [[undefined, "none"], [() => null, "none"], [() => "unsigned", "wrong"]]) {
  test(`a lasting 401 ends a save behind a full batch, and loses no event (${token})`, async (context) => {
    const client = site(context, "required").open(token)
    for (let count = 0; count < 150; count++) client.send(OPEN)
    const ballot = new Ballot(client, "ann")
    await assert.rejects(ballot.vote(POLL, "a"), { unverified: why, waiting: true })
    assert.deepEqual([client.waiting().length, ballot.left(POLL)], [151, 2])
    client.token = () => "ann"
    await client.save(OPEN)
    assert.deepEqual([client.waiting(), client.parked()], [[], []])
  })
}

for (const token of [undefined, () => false, () => null, "ben"]) {
  test(`a page that cannot verify another page's vote leaves it in the storage (${token})`, async (context) => {
    const { open, kept, received, verified } = site(context), voting = open(hangs), saving = new Ballot(voting, "ann").vote(POLL, "a")
    await Promise.all([assert.rejects(saving, { closed: true }), leave(voting)])
    const home = open(token)
    await until(() => home.uncounted)
    await home.save(OPEN)
    await leave(home)
    assert.deepEqual([received.length, home.waiting().length, home.parked()], [2, 1, []])
    const back = open("ann")
    await until(() => !back.waiting().length)
    assert.deepEqual([verified.length, new Ballot(back, "ann").left(POLL), kept.size], [1, 2, 1])
  })
}

test("a vote that nobody has verified for a day is parked, and gives its place back", async (context) => {
  const { open } = site(context), voting = open(hangs), tomorrow = Date.now() + 25 * 3600_000
  await Promise.all([outcome(new Ballot(voting, "ann").vote(POLL, "a")), leave(voting)])
  context.mock.method(Date, "now", () => tomorrow)
  const later = open(() => false)
  await until(() => later.takeParked().length)
  assert.equal(new Ballot(later, "ann").left(POLL), 3)
})

test("ids grow while the clock stands still or goes back", (context) => {
  let nowMs = Date.now()
  context.mock.method(Date, "now", () => nowMs--)
  const ids = Array.from({ length: 3000 }, () => newId())
  assert.deepEqual(ids, [...new Set(ids)].sort())
  for (const id of ids) assert.match(id, /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/)
})

test("a later vote outranks the earlier one after a reload, a rewind and a change of the clock", async (context) => {
  let nowMs = Date.now()
  context.mock.method(Date, "now", () => (nowMs -= 1000))
  const { open, kept, verified } = site(context)
  for (const posMs of [9000, 2000.5]) await new Ballot(open("ann"), "ann").vote({ show: "quiz", poll: "final" }, "a", { posMs })
  const [first, second] = verified
  assert.deepEqual([second.pos_ms, second.id > first.id, second.data, kept.size], [9000, true, { poll: "final", choice: "a" }, 2])
})

test("a vote names its round, unless the answer is final and so may be old", async (context) => {
  const { open, verified } = site(context), ballot = new Ballot(open("ann"), "ann")
  for (const change of [{ round: 1 }, { round: 2 }, { round: 2, final: true }]) await ballot.vote({ ...POLL, ...change }, "a")
  assert.deepEqual(verified.map(({ data }) => data.poll_round), [1, 2, undefined])
})

test("after a corrected opening, unused places come first", async (context) => {
  const { open, verified, clock } = site(context), ballot = new Ballot(open("ann"), "ann")
  for (clock.nowMs of [1000, 1000, 2000, 2000]) await ballot.vote({ ...POLL, opened_ms: clock.nowMs }, "a")
  assert.deepEqual(verified.map(({ data }) => data.place), [1, 2, 3, 1])
})

test("tabs share the places, which a new opening frees", async (context) => {
  const { open, verified, clock } = site(context), [one, two] = [0, 1].map(() => new Ballot(open("ann"), "ann"))
  clock.nowMs = 500
  await one.vote({ ...POLL, state: "unopened" }, "early")
  clock.nowMs = 1500
  await Promise.all([one.vote(POLL, "a"), two.vote(POLL, "a"), one.vote(POLL, 7)])
  for (const place of [undefined, 0, 4, 1.5]) await assert.rejects(two.vote(POLL, "b", { place }), RangeError)
  await assert.rejects(two.vote({ ...POLL, choices: [{ choice: "a" }] }, "b", { place: 1 }), /no choice b/)
  await two.vote(POLL, "b", { place: 2 })
  assert.deepEqual(one.choices(POLL), ["a", "b", "7"])
  assert.deepEqual(new Set(verified.map(({ data }) => `${data.place}${data.choice}`)), new Set(["1early", "1a", "2a", "37", "2b"]))
  const changes = [{ round: 2 }, { opened_ms: 2000 }, { poll: "other" }, { show: "other" }, { opened_ms: 500 }]
  assert.deepEqual(changes.map((change) => one.left({ ...POLL, ...change })), [3, 3, 3, 3, 0])
  assert.equal(new Ballot(one.client, "ben").left(POLL), 3)
})

for (const [kind, options] of [["with", {}], ["without", { storage: null }]]) {
  test(`a vote that does not count changes no place, ${kind} a storage`, async (context) => {
    const answers = ["ann", false], ballot = new Ballot(site(context).open(() => answers.shift(), options), "ann")
    await ballot.vote(POLL, "a")
    ballot.client.refreshToken()
    for (const place of [1, 2]) assert.equal(await outcome(ballot.vote(POLL, "b", { place })), "none")
    assert.deepEqual(ballot.choices(POLL), ["a", null, null])
    assert.deepEqual(ballot.votes(POLL).map(({ state }) => state), ["saved", "unverified", "unverified"])
  })
}

test("a page without a ballot notes when the vote of an earlier page has arrived", async (context) => {
  const { open } = site(context), voting = open(hangs)
  await Promise.all([outcome(new Ballot(voting, "ann").vote(POLL, "a")), leave(voting)])
  const home = open("ann")
  await until(() => !home.waiting().length)
  const states = [1500, 1501].map((closed_ms) => new Ballot(home, "ann").status({ ...POLL, closed_ms }).vote.state)
  assert.deepEqual(states, ["late", "saved"])
})

test("if a proxy drops the time of receipt, a vote is saved only well before the closing", async (context) => {
  const ballot = new Ballot(site(context).open("ann"), "ann")
  context.mock.method(globalThis, "fetch", async () => new Response(null, { status: 204, headers: { Date: new Date(60_000).toUTCString() } }))
  await ballot.vote(POLL, "a")
  assert.deepEqual([60_500, 120_000].map((closed_ms) => ballot.status({ ...POLL, closed_ms }).vote.state), ["unknown", "saved"])
})
