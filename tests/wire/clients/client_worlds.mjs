// node client_worlds.mjs CLIENT FIRST_SEED WORLDS
//
// The browser client in random worlds: a storage that is full, fails or is cleared, a network and collectors that say
// anything or nothing, a clock that jumps, pages that are closed and opened again. Then all is well, and each event that
// `send` took has to be delivered or reported within minutes. Time is simulated, so a busy machine changes nothing, and a
// seed makes the same world again. One line of JSON for each world that went wrong.
const [file, first, worlds] = process.argv.slice(2)
const EVENTS = 120
const MINUTE = 60_000
const PATIENCE = 30 * MINUTE // simulated: events that failed alone wait behind the others
const MOST_REQUESTS = 3000 // more of them in a world are a client that does not wait

// Simulated time: timers run in their order, each when all that the one before it began has settled.
const time = {
  now: 0,
  timers: new Map(),
  last: 0,
  begin: (call, ms = 0, ...more) => {
    time.timers.set(++time.last, { at: time.now + Math.max(0, ms || 0), call: () => call(...more) })
    return time.last
  },
  async pass(ms, done = () => false) {
    const until = time.now + ms
    for (;;) {
      await new Promise(setImmediate)
      if (done()) return true
      const next = [...time.timers].reduce((one, other) => (one && one[1].at <= other[1].at ? one : other), null)
      if (!next || next[1].at > until) break
      time.timers.delete(next[0])
      time.now = next[1].at
      next[1].call()
    }
    time.now = until
    return done()
  },
}
let jump = 0
const crypto = { getRandomValues: (bytes) => bytes.map(() => 256 * Math.random()) }
Object.defineProperty(globalThis, "crypto", { value: crypto })
globalThis.setTimeout = time.begin
globalThis.clearTimeout = (timer) => time.timers.delete(timer)
performance.now = () => time.now
Date.now = () => 1_800_000_000_000 + time.now + jump

const { PrimetimeClient } = await import(`file://${file}`)

// Mulberry32: small, seeded, good enough to choose faults.
function chances(seed) {
  let state = seed
  const draw = () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
  return { draw, one: (list) => list[Math.floor(draw() * list.length)], happens: (share) => draw() < share }
}

// A page may use the client's prefix for things of its own: they are to be left alone.
const OF_THE_PAGE = [["primetime:theme", "dark"], ["primetime:settings", '{"sound":true}']]

class Storage {
  constructor(chance) {
    this.kept = new Map(OF_THE_PAGE)
    this.chance = chance
    this.quota = chance.one([0, 2000, 20_000, 5_000_000])
    this.failing = chance.one([0, 0, 0.1, 0.5, 1])
  }
  fail(name) {
    if (this.chance.happens(this.failing)) throw new DOMException(`${name} failed`, "SecurityError")
  }
  get length() {
    this.fail("length")
    return this.kept.size
  }
  key(place) {
    this.fail("key")
    return [...this.kept.keys()][place] ?? null
  }
  getItem(key) {
    this.fail("getItem")
    return this.kept.get(key) ?? null
  }
  setItem(key, value) {
    this.fail("setItem")
    const used = [...this.kept].reduce((sum, [one, other]) => sum + one.length + other.length, 0)
    if (used + key.length + value.length > this.quota) throw new DOMException("full", "QuotaExceededError")
    this.kept.set(key, value)
  }
  removeItem(key) {
    this.fail("removeItem")
    this.kept.delete(key)
  }
  numbers() {
    return new Set([...this.kept.values()].map((value) => Number(/number\D+(\d+)/.exec(value)?.[1])))
  }
}

// What a request may meet. Each gives [status, text, headers], or throws, or waits for ever.
const silence = () => new Promise(() => {})
const PORTAL = "<html>Welcome to our Wi-Fi"
const MEETINGS = {
  works: (take) => take(),
  "taken, and no answer": async (take) => take() && silence(),
  "taken, and a reset": async (take) => {
    take()
    throw new TypeError("Failed to fetch")
  },
  silent: silence,
  away: async () => {
    throw new TypeError("Failed to fetch")
  },
  busy: () => [503, "the disk is slow", { "Retry-After": "1" }],
  "a portal": () => [200, PORTAL],
  "a portal that redirects": () => ["redirected", ""],
  "a Retry-After of its own": (take, chance) => [503, "", { "Retry-After": chance.one(["-99999999", "1e99", "soon"]) }],
  "a proxy's 400": () => [400, "<html>400 Bad Request"],
  "a proxy's 413": () => [413, "<html>413 Request Entity Too Large"],
  "a text without an end": () => [503, null],
  "no such page": () => [404, "no such page"],
  "a status of its own": () => [999, "\0\ufffd"],
}

class Network {
  constructor(chance) {
    this.chance = chance
    this.meets = ["works", "works", ...Array.from({ length: 3 }, () => chance.one(Object.keys(MEETINGS)))]
    this.bytesPerMs = chance.one([2, 8, 1000]) // 16 and 64 kbit/s, or plenty
    this.received = new Set()
    this.requests = 0
    this.token = chance.one([undefined, "1"])
    this.limit = chance.one([1000, 1000, 40, 3]) // events of a viewer in one request
  }
  take(body) {
    const events = JSON.parse(body)
    if (events.length > this.limit) return [429, "more events of one viewer than it may send", { "Retry-After": "10" }]
    const bad = events.findIndex((event) => event.type === "typo")
    if (events.some((event) => event.type === "disliked")) return [403, "<html>Forbidden"]
    if (bad >= 0) return [400, `event ${bad} has a show that is not declared`]
    for (const event of events) this.received.add(event.data.number)
    return [204, ""]
  }
  async fetch(url, { body = "", signal, redirect } = {}) {
    this.requests++
    const given = new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason)))
    given.catch(() => {})
    const uplink = new Promise((done) => time.begin(done, 5 + body.length / this.bytesPerMs))
    const within = (work) => (signal ? Promise.race([work, given]) : work)
    await within(uplink)
    if (this.token && !url.endsWith(`?t=${this.token}`)) return { status: 401, headers: new Headers(), text: () => "ended" }
    const meeting = MEETINGS[this.chance.one(this.meets)]
    let [status, text, headers] = await within(meeting(() => this.take(body), this.chance))
    const redirected = status === "redirected"
    if (redirected && redirect === "error") throw new TypeError("Failed to fetch")
    if (redirected) status = 204
    return { status, redirected, url, headers: new Headers(headers), text: () => within(text === null ? silence() : text) }
  }
}

async function world(seed) {
  const chance = chances(seed)
  const storage = new Storage(chance)
  const network = new Network(chance)
  globalThis.fetch = (url, options) => network.fetch(url, options)
  Math.random = chance.draw
  time.timers.clear()
  jump = 0
  // a page's own server may be away, too
  const noToken = [silence, () => Promise.reject(new Error("no route")), () => JSON.parse(PORTAL)]
  const token = () => (chance.happens(0.1) ? chance.one(noToken)() : network.token)
  const open = () => new PrimetimeClient(["https://one.example", "https://two.example/"], { storage, token })
  const accepted = new Map() // number → type
  const wrong = new Set()
  const undelivered = () => [...accepted.keys()].filter((number) => !network.received.has(number))
  let page = open()

  for (let number = 0; number < EVENTS; number++) {
    const type = chance.happens(0.03) ? chance.one(["typo", "disliked"]) : "vote"
    const data = { number, text: chance.one(["", "half \ud83c", "söß \u2028", "x".repeat(3000)]) }
    try {
      page.send({ show: "quiz", pos_ms: number, type, data, ...(chance.happens(0.05) && { id: "twice" }) })
      accepted.set(number, type)
    } catch {
      // not accepted: the page knows
    }
    if (chance.happens(0.4)) await time.pass(chance.draw() * 4000)
    if (network.token && chance.happens(0.03)) network.token += "1"
    if (chance.happens(0.03)) jump = (chance.draw() - 0.5) * 1e15
    if (chance.happens(0.01)) {
      // by the page itself, as at a log-out: what earlier pages had left is gone
      storage.kept.clear()
      for (const [key, value] of OF_THE_PAGE) storage.kept.set(key, value)
      const own = [...page.outbox.own.values()].join()
      for (const one of undelivered()) if (!own.includes(`"number":${one},`)) accepted.delete(one)
      await time.pass(MINUTE)
    }
    if (chance.happens(0.02)) {
      // what is in memory alone is lost with its page, which has to have said so
      const stored = storage.numbers()
      const lost = undelivered().filter((one) => !stored.has(one))
      if (lost.length && !page.trouble) wrong.add("lost with the page, and no trouble")
      for (const one of lost) accepted.delete(one)
      page.close()
      if (chance.happens(0.5)) await time.pass(MINUTE) // otherwise both are there for a while
      page = open()
    }
  }
  if (chance.happens(0.2)) {
    network.meets = ["away"]
    await time.pass(2 * MINUTE)
    if (undelivered().length && !page.trouble) wrong.add("nothing gets through, and no trouble")
  }
  network.meets = ["works"]
  storage.failing = chance.one([0, 0, Math.min(storage.failing, 0.1)])

  const parked = new Set()
  const unsettled = () => {
    for (const { event } of page.parked()) parked.add(JSON.parse(event).data.number)
    return undelivered().filter((number) => accepted.get(number) !== "disliked" && !parked.has(number))
  }
  if (!(await time.pass(PATIENCE, () => !unsettled().length))) wrong.add(`neither delivered nor parked: ${unsettled()}`)
  await time.pass(2 * MINUTE)
  // a storage that fails now and then is not always in trouble
  const isReported = () => Array.from({ length: 100 }).some(() => page.trouble)
  if (undelivered().length && !isReported()) wrong.add(`not delivered, and no trouble: ${undelivered()}`)
  if (!undelivered().length && !parked.size && !storage.failing && page.trouble) wrong.add("trouble without a reason")
  if (OF_THE_PAGE.some(([key, value]) => storage.kept.get(key) !== value)) wrong.add("it touched what is the page's")
  if (network.requests > MOST_REQUESTS) wrong.add("it does not wait between requests")
  page.close()
  await time.pass(MINUTE)
  return { seed, wrong: [...wrong], trouble: page.trouble, requests: network.requests, accepted: accepted.size }
}

let events = 0, requests = 0, failed = false
for (let seed = Number(first); seed < Number(first) + Number(worlds); seed++) {
  const result = await world(seed)
  events += result.accepted
  requests += result.requests
  failed ||= result.wrong.length > 0
  if (result.wrong.length) console.log(JSON.stringify(result))
}
console.log(`${worlds} worlds, ${events} events, ${requests} requests`)
process.exit(failed ? 1 : 0)
