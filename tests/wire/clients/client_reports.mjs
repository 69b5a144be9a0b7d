// Tests of ClientReports with the real client. `fetch` and the clock are the test's: node client_reports.mjs

import assert from "node:assert/strict"
import { test } from "node:test"
import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"
import { ClientReports, deviceKind } from "../../../clients/javascript/primetime-reports.js"

const VOTE = { show: "quiz", pos_ms: 1, user: "ann", type: "vote" }
const NONE = { report: 1, version: "1.0", device: "other", acked: [0, 0, 0, 0, 0, 0, 0, 0], retries: 0, refusals: 0, errors: 0 }

// A page whose requests get the statuses in `events` and `reports` in turn, then 204. Each of `events` takes `takesMs`.
function page(context, { events = [], reports = [], takesMs = 0, token, ...options } = {}) {
  let nowMs = 0
  const sent = []
  context.mock.method(performance, "now", () => nowMs)
  context.mock.method(globalThis, "fetch", async (url, { body }) => {
    const isReport = body.startsWith('[{"report"')
    if (isReport) sent.push({ url, body })
    else nowMs += takesMs
    const status = (isReport ? reports : events).shift() ?? 204
    if (!status) throw new Error("no network")
    return new Response(status === 204 ? null : "why", { status })
  })
  const client = new PrimetimeClient(["http://collector.example"], { token })
  const made = new ClientReports(client, { version: "1.0", sample: 1, device: "other", everyMs: 1e9, ...options })
  context.after(() => Promise.all([made.close(), client.close()]))
  const vote = async () => {
    client.send(VOTE)
    while (client.waiting().length) await new Promise((resolve) => setTimeout(resolve, 5))
  }
  return { client, reports: made, sent, vote }
}

const bodies = (sent) => sent.map(({ body }) => body)
const body = (changes) => JSON.stringify([{ ...NONE, ...changes }])

test("the time includes retries, and a report has nothing of the event", async (context) => {
  const { reports, sent, vote } = page(context, { events: [503, 204, 204, 400], takesMs: 1000 })
  for (let count = 0; count < 3; count++) await vote()
  await reports.flush()
  assert.deepEqual(bodies(sent), [body({ acked: [0, 0, 0, 1, 1, 0, 0, 0], retries: 1, refusals: 1 })])
})

test("a page outside the sample, and an idle one, send nothing", async (context) => {
  const { client, reports, sent, vote } = page(context, { sample: 0 })
  await vote()
  reports.error()
  await reports.close()
  await new ClientReports(client, { version: "1.0", sample: 1 }).close()
  assert.deepEqual([sent, client.observer], [[], null])
})

test("the counts of a failed report go into the next one, up to 999", async (context) => {
  const { reports, sent } = page(context, { reports: [0, 503] })
  for (const errors of [1, 1, 2000, 1]) {
    for (let count = 0; count < errors; count++) reports.error()
    await reports.flush()
  }
  assert.deepEqual(bodies(sent), [1, 2, 999, 1].map((errors) => body({ errors })))
})

test("a collector that refuses reports causes no trouble for the page", async (context) => {
  const { client, reports, sent, vote } = page(context, { reports: [400] })
  await vote()
  await reports.flush()
  await reports.flush()
  assert.deepEqual([sent.length, client.parked(), client.waiting(), client.trouble], [1, [], [], null])
})

test("a page without events gets a token for its report, and a new one after a 401", async (context) => {
  let tokens = 0
  const { reports, sent } = page(context, { reports: [401], token: async () => `t${++tokens}` })
  reports.error()
  await reports.flush()
  await reports.flush()
  assert.deepEqual(sent.map(({ url }) => new URL(url).search), ["?t=t1", "?t=t2"])
})

test("reports are sent by a timer", async (context) => {
  const { reports, sent } = page(context, { everyMs: 5 })
  for (const count of [1, 2]) {
    reports.error()
    while (sent.length < count) await new Promise((resolve) => setTimeout(resolve, 5))
  }
  assert.deepEqual(bodies(sent), [body({ errors: 1 }), body({ errors: 1 })])
})

test("invalid options are refused on every page", () => {
  for (const wrong of [{ version: undefined }, { version: 2 }, { version: "1.0 (7)" }, { device: "watch" }, { sample: 5 }]) {
    assert.throws(() => new ClientReports({}, { version: "1.0", sample: 0, ...wrong }), new RegExp(`^Error: ${Object.keys(wrong)}`))
  }
})

test("the kind of device follows from the user agent", () => {
  for (const [kind, userAgent, maxTouchPoints] of [
    ["phone", "Mozilla/5.0 (iPhone; CPU iPhone OS 17_0 like Mac OS X) Version/17.0 Mobile/15E148 Safari/604.1"],
    ["phone", "Mozilla/5.0 (Linux; Android 10; K) Chrome/120.0.0.0 Mobile Safari/537.36"],
    ["tablet", "Mozilla/5.0 (Linux; Android 10; K) Chrome/120.0.0.0 Safari/537.36"],
    ["tablet", "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) Version/17.0 Safari/605.1.15", 5],
    ["computer", "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) Version/17.0 Safari/605.1.15"],
    ["tv", "Mozilla/5.0 (SMART-TV; Linux; Tizen 6.0) TV Safari/537.36"],
    ["other", ""],
  ]) assert.equal(deviceKind({ userAgent, maxTouchPoints }), kind, userAgent)
})
