// A browser client for primetime's collectors: keeps each event until a collector has acknowledged it.
// See docs/develop/clients.md for its rules, primetime-client.d.ts for its methods, and STATE.md for its fields.

const MAX_BATCH = 100
const MAX_BODY = 60000
const MAX_UNSTORED = 1000
const MAX_RESENDS = 3
const TIMEOUT_MS = 5000
const CONNECTING = 3
const FIRST_PAUSE_MS = 250, LAST_PAUSE_MS = 30000
const IDLE_MS = 1000
const RENEW_MS = 120000, EXPIRING_MS = 20000
const SPARED_MS = 86400000
const REFUSED = [400, 413]
const ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"

let lastMs = 0

// A ULID, higher than the last one: two digits after the time count within a millisecond.
export function newId(now = (lastMs = Math.max(Date.now(), lastMs + 1 / 1024))) {
  const time = Math.min(Math.max(now, 0), 2 ** 48 - 1) // a phone's clock may be wrong
  let id = ""
  for (let place = 9; place >= -2; place--) id += ALPHABET[Math.floor(time / 32 ** place) % 32]
  for (const byte of crypto.getRandomValues(new Uint8Array(14))) id += ALPHABET[byte % 32]
  return id
}

export class PrimetimeClient {
  constructor(collectors, { storage = pageStorage(), prefix = "primetime", timeoutMs = TIMEOUT_MS, token } = {}) {
    if (!collectors.length) throw new Error("a client needs the address of a collector, for example https://collector.example")
    this.urls = [collectors].flat().map((collector) => collector.replace(/\/$/, "") + "/events")
    this.outbox = new Outbox(storage, prefix)
    this.lock = `${prefix}-sender`
    this.locks = globalThis.navigator?.locks
    this.timeoutMs = timeoutMs
    this.token = token
    this.pass = null
    this.logins = 0
    this.refusals = 0
    this.askedMs = 0
    this.asks = 0
    this.asking = null
    this.nextAskMs = 0
    this.uncounted = null
    this.resends = new Map()
    this.stale = null
    this.skewMs = null
    this.connected = false
    this.most = MAX_BATCH
    this.roof = MAX_BATCH
    this.failures = 0
    this.failure = null
    this.stubborn = new Map()
    this.idle = this.urgent = false
    this.fresh = false
    this.denied = 0
    this.closed = false
    this.saving = new Map()
    this.observer = null
    globalThis.addEventListener?.("pagehide", () => this.sendBeforeTheEnd())
    globalThis.document?.addEventListener("visibilitychange", () => document.hidden && this.sendBeforeTheEnd())
    globalThis.addEventListener?.("online", () => setTimeout(() => this.wake?.(), Math.random() * 1000))
    this.running = this.run()
  }

  send(event) {
    return this.keep(event).id
  }

  keep(event) {
    const kept = { id: null, ...event }
    kept.id ??= newId()
    const text = JSON.stringify(kept), key = this.outbox.add(kept.id, text)
    this.observer?.sent(text)
    this.fresh = true
    if (this.idle) this.wake?.()
    return { id: kept.id, text, key }
  }

  save(event) {
    try {
      const { id, text, key } = this.keep(event), saving = this.saving.get(text) ?? { key }
      saving.promise ??= new Promise((resolve, reject) => (saving.end = (error) => (error ? reject(error) : resolve(id))))
      this.saving.set(text, saving)
      if (this.closed) this.close()
      if (this.refusals) this.hurry()
      return saving.promise
    } catch (error) {
      return Promise.reject(error)
    }
  }

  refreshToken() {
    this.pass = this.asking = null
    this.asks = this.nextAskMs = this.refusals = 0
    this.logins++
    this.outbox.spared.clear()
    this.hurry()
  }

  hurry() {
    this.urgent = true
    this.wake?.()
  }

  waiting() {
    return this.outbox.waiting()
  }

  parked() {
    return this.outbox.parked()
  }

  takeParked() {
    return this.outbox.takeParked()
  }

  get trouble() {
    const [first] = this.stubborn.values()
    return this.failure ?? this.stale ?? this.uncounted ?? (first ? `${this.stubborn.size} of the events cannot be delivered: ${first.reason}` : this.outbox.trouble())
  }

  set trouble(seen) {
    this.failure = seen
    this.uncounted = null
  }

  async connect(withinMs = 60000) {
    await new Promise((resolve) => setTimeout(resolve, Math.random() * withinMs))
    await fetch(this.urls[0].replace(/events$/, "live")).catch(() => {})
  }

  keepWarm(on = true) {
    clearTimeout(this.warming)
    this.nextAskMs = 0
    const after = (ms) => (this.warming = setTimeout(() => (this.connect(0), after(15000 + Math.random() * 10000)), ms))
    if (on && !this.closed) after(Math.random() * 20000)
  }

  async close() {
    this.closed = true
    this.keepWarm(false)
    this.wake?.()
    setTimeout(() => this.patience?.abort(), this.timeoutMs)
    await this.running
    for (const [event, { key, promise }] of this.saving) {
      promise.catch(() => {}) // the page may not wait for it
      this.finish(key, event, Object.assign(new Error("the client is closed"), { closed: true, waiting: true }))
    }
  }

  async run() {
    while (!this.closed) {
      let pauseMs
      try {
        pauseMs = await this.inTurn((shared) => this.step(shared))
      } catch (error) {
        this.locks = null // a page in a sandbox has none
        pauseMs = this.pause(`the client failed: ${error}`)
      }
      if (pauseMs && !this.closed && !this.urgent && !(this.idle && this.fresh)) await this.sleep(pauseMs)
    }
  }

  async inTurn(step) {
    if (!this.locks || this.denied > 30) {
      this.denied = 0
      return step(true)
    }
    return this.locks.request(this.lock, { ifAvailable: true }, (lock) => {
      this.denied = lock ? 0 : this.denied + 1
      return step(lock !== null)
    })
  }

  async step(shared) {
    this.idle = this.fresh = this.urgent = false
    this.outbox.tidy()
    this.renewToken()
    const batch = this.batch(shared)
    if (!batch.length) {
      if (!this.stubborn.size) this.failure = null
      this.idle = true
      return IDLE_MS
    }
    const answer = await this.post(batch)
    if (answer.status === 204) return this.acknowledged(batch, answer)
    if (answer.status === 401) return this.unauthorized(answer)
    if (!REFUSED.includes(answer.status) && !answer.receivedMs) return this.failed(batch, answer)
    if (batch.length > 1) {
      this.most = Math.floor(batch.length / 2) // until the refused event is alone
      return 0
    }
    // HTML comes from a proxy, which may refuse every event
    const [{ key, event }] = batch
    if (answer.said.startsWith("<") && !this.othersPass(key)) return this.failed(batch, answer)
    const reason = `${answer.status} ${answer.said}`
    if (reason.includes("than its token")) this.resend(key, event, reason)
    else this.park(key, event, reason, undefined, answer.receivedMs)
    return 0
  }

  unauthorized({ said, retryAfterMs }) {
    const why = !this.pass ? "none" : said.includes("ended") ? "ended" : "wrong"
    this.refusals++
    for (const [event, { key }] of this.saving) {
      if (this.pass === false) this.park(key, event, `401 ${said}`, why)
      else if (this.refusals > MAX_RESENDS) this.finish(key, event, Object.assign(new Error(`401 ${said}`), { unverified: why, waiting: true }))
    }
    if (this.pass !== false) this.pass = null
    this.observer?.failed()
    return this.pause(`401 ${said}`, retryAfterMs)
  }

  park(key, event, reason, unverified, receivedMs) {
    this.outbox.note(key, () => ({ refusal: unverified ? "unverified" : "refused", refusedMs: receivedMs }))
    this.outbox.park(key, { event, reason })
    this.observer?.refused(event)
    this.finish(key, event, Object.assign(new Error(reason), { unverified }))
  }

  finish(key, event, error) {
    this.saving.get(event)?.end(error)
    this.saving.delete(event)
    this.stubborn.delete(key)
    this.resends.delete(key)
  }

  spare(key, reason) {
    const { own, events, spared } = this.outbox
    if (own.has(key) || key < events + newId(Date.now() - SPARED_MS)) return false
    spared.add(key)
    this.finish(key)
    this.uncounted = reason
    return true
  }

  resend(key, event, reason, why) {
    const tries = this.resends.get(key)?.tries ?? 0
    const abandon = () => this.spare(key, reason) || this.park(key, event, reason, why)
    if (typeof this.token !== "function" || this.pass === false || tries >= MAX_RESENDS) return abandon()
    this.resends.set(key, { tries: tries + 1, abandon })
    this.stubborn.delete(key)
    if (!this.stale) this.nextAskMs = tries && performance.now() + pauseMs(tries + 2)
    this.stale = reason
  }

  leftMs() {
    return 1000 * /^v1\.(\d+)/.exec(this.pass)?.[1] - Date.now() - this.skewMs
  }

  renewToken() {
    if (typeof this.token !== "function") return (this.pass = this.token)
    if (this.leftMs() < EXPIRING_MS) this.pass = null
    const missing = (this.pass === null || this.stale) && this.nextAskMs <= performance.now()
    if (missing || this.leftMs() < Math.min(RENEW_MS, Date.now() - this.askedMs)) this.fetchToken().catch(() => {})
  }

  async fetchToken() {
    if (typeof this.token !== "function") return (this.pass = this.token)
    if (this.asking && Math.abs(Date.now() - this.askedMs) < this.timeoutMs) return this.asking
    this.askedMs = Date.now()
    this.nextAskMs = performance.now() + pauseMs(++this.asks) * (this.stale ? 1 : 10)
    const { logins } = this
    return (this.asking = Promise.resolve()
      .then(() => this.token())
      .catch((error) => (/\b401\b/.test(error?.message) ? "" : Promise.reject(error))) // the backend is not down
      .then((answer) => logins === this.logins && this.useToken(answer !== false && `${answer || ""}`.trim()))
      .finally(() => (this.asking = null)))
  }

  useToken(pass) {
    if (/[\s<{"]/.test(pass)) throw new Error(`the token is malformed: ${pass.slice(0, 30)}`)
    if (pass && this.pass === "") this.outbox.spared.clear()
    if (pass !== "" || this.pass === "") { // after the first "not yet", events wait for one more call
      if (!pass && this.stale) for (const { abandon } of this.resends.values()) abandon()
      this.stale = null
    }
    this.pass = pass
    if (this.leftMs() < EXPIRING_MS) this.skewMs ??= this.leftMs() - 3 * RENEW_MS // the phone's clock may be wrong
    else if (pass) this.asks = 0
    this.fresh = true
    if (this.idle) this.wake?.()
  }

  batch(shared) {
    const has = (key) => this.stubborn.has(key) || (this.stale && this.resends.has(key))
    const batch = this.outbox.next(this.most, shared, { has })
    if (batch.length) return batch
    for (const [key, { until }] of this.stubborn) {
      if (until > performance.now()) continue
      const event = this.outbox.read(key)
      if (event !== null) return [{ key, event }]
      this.stubborn.delete(key) // another page has had it acknowledged
    }
    return []
  }

  acknowledged(batch, { verified, receivedMs }) {
    const [digits, why] = verified.split(" ")
    const reason = `the vote is unverified and does not count (token: ${why})`
    if (why && why !== "stray" && why !== "none") this.pass &&= null
    for (const [place, { key, event }] of batch.entries()) {
      if (digits[place] === "0" && JSON.parse(event).type === "vote") {
        if (this.token) {
          this.resend(key, event, reason, why)
          continue
        }
        if (this.spare(key, reason)) continue
        this.uncounted = reason
        this.outbox.note(key, () => ({ refusal: "unverified" }))
      } else {
        const latestMs = receivedMs || Date.now() + this.skewMs + 1000
        this.outbox.note(key, (vote) => ({ receivedMs: Math.min(latestMs, vote.receivedMs ?? latestMs) }))
      }
      this.outbox.settle(key, event)
      this.observer?.acknowledged(event)
      this.finish(key, event)
    }
    // after a split, grow again
    this.most = this.most < this.roof ? Math.min(this.roof, this.most * 2) : Math.min(MAX_BATCH, this.most + 1)
    this.roof = Math.max(this.roof, this.most)
    this.failures = this.refusals = 0
    this.failure = null
    return 0
  }

  failed(batch, { status, said, retryAfterMs, timedOut }) {
    this.observer?.failed()
    const reason = status ? `${status} ${said}` : said
    if (batch.length > 1) {
      const tooMany = timedOut || status === 429
      if (tooMany || this.failures > 2) this.most = Math.floor(batch.length / 2)
      if (tooMany) this.roof = this.most
      return this.pause(reason, retryAfterMs)
    }
    const [{ key }] = batch
    const tries = (this.stubborn.get(key)?.tries ?? 0) + 1
    const othersPass = this.othersPass(key)
    this.stubborn.delete(key) // to its end
    this.stubborn.set(key, { tries, until: othersPass ? performance.now() + pauseMs(tries) : 0, reason })
    return othersPass ? 0 : this.pause(reason, retryAfterMs)
  }

  othersPass(key) {
    return this.stubborn.has(key) && !this.failures
  }

  async post(batch) {
    const tries = batch.length === 1 ? (this.stubborn.get(batch[0].key)?.tries ?? 0) : 0
    const patienceMs = this.timeoutMs * Math.min(8, (this.connected ? 1 : CONNECTING) * 2 ** tries)
    const patience = (this.patience = new AbortController())
    const timer = setTimeout(() => patience.abort(), patienceMs)
    const request = { method: "POST", body: bodyOf(batch), signal: patience.signal }
    const over = new Promise((_, reject) => patience.signal.addEventListener("abort", reject))
    over.catch(() => {})
    let asked = "`token`"
    try {
      if (this.pass === null || (this.pass === "" && this.nextAskMs <= performance.now())) await Promise.race([this.fetchToken(), over])
      asked = this.urls[0]
      const copies = this.outbox.countCopies(batch, 1)
      let answer = await fetch(this.address(), request)
      // A redirect may have made a GET of it.
      if (answer.redirected && answer.status === 204) answer = await fetch(answer.url, { ...request, redirect: "error" })
      const said = answer.status === 204 ? "" : (await answer.text()).trim().slice(0, 300)
      this.connected = true
      if (answer.status === 204) this.skewMs = Date.parse(answer.headers.get("Date")) - Date.now() || 0
      const verified = answer.headers.get("Primetime-Verified") ?? ""
      const receivedMs = Number(answer.headers.get("Primetime-Received"))
      if (receivedMs || (answer.status >= 400 && answer.status < 500)) this.outbox.countCopies(batch, -copies)
      return { status: answer.status, said, verified, receivedMs, retryAfterMs: 1000 * Number(answer.headers.get("Retry-After")) || 0 }
    } catch (error) {
      this.connected = false
      const timedOut = patience.signal.aborted
      const why = timedOut ? `nothing within ${patienceMs / 1000} s` : error?.message
      return { status: 0, said: `no answer from ${asked}: ${why}`, retryAfterMs: 0, timedOut }
    } finally {
      clearTimeout(timer)
    }
  }

  address() {
    return this.urls[0] + (this.pass ? `?t=${encodeURIComponent(this.pass)}` : "")
  }

  pause(reason, retryAfterMs = 0) {
    this.failure = reason
    this.urls.push(this.urls.shift())
    this.failures++
    return Math.min(Math.max(retryAfterMs, 0), LAST_PAUSE_MS) + pauseMs(this.failures)
  }

  sleep(ms) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms)
      this.wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  sendBeforeTheEnd() {
    const refused = new Map([...this.stubborn].filter(([, { until }]) => until)) // alone, while others got through
    const waiting = this.outbox.next(MAX_BATCH, true, refused)
    const farewell = bodyOf(waiting)
    if (farewell === this.farewell) return // hidden first, closed now
    this.farewell = farewell
    for (let at = 0; at < waiting.length; at += this.most) {
      const batch = waiting.slice(at, at + this.most)
      if (!globalThis.navigator?.sendBeacon?.(this.address(), bodyOf(batch))) return
      this.outbox.countCopies(batch, 1)
    }
  }
}

// The events that are not acknowledged. The storage may be full, fail at any call, or be cleared by the page.
class Outbox {
  constructor(storage, prefix) {
    this.storage = storage
    this.events = `${prefix}:`
    this.aside = `${prefix}-parked:`
    this.votes = `${prefix}-vote:`
    this.unrecorded = new Map()
    this.spared = new Set()
    this.own = new Map()
    this.left = null
    this.unstored = new Set()
    this.settled = new Map()
    this.refused = new Map()
    this.unreadable = false
    this.fault = null
  }

  add(id, event) {
    const key = this.free(this.events + id, event)
    if (this.attempt((storage) => storage.setItem(key, event))) this.unstored.delete(key)
    else if (this.unstored.size < MAX_UNSTORED) this.unstored.add(key)
    else throw this.fault
    this.own.set(key, event)
    this.settled.delete(key)
    this.spared.delete(key)
    return key
  }

  next(most, shared, except) {
    if (shared && this.left === null) this.look()
    const chosen = this.choose(most, shared, except)
    if (chosen.length || !shared) return chosen
    this.look()
    return this.choose(most, shared, except)
  }

  look() {
    const found = this.keys(this.events)
    this.left = new Set(found.filter((key) => !this.own.has(key) && !this.refused.has(key)))
  }

  choose(most, shared, except) {
    const chosen = []
    let size = 2
    // first what would be lost with this page
    for (const key of new Set([...this.unstored, ...((shared && this.left) || []), ...this.own.keys()])) {
      if (chosen.length >= most) break
      if (except.has(key) || this.spared.has(key)) continue
      const event = this.read(key)
      if (event === null) this.left.delete(key) // another page has had it acknowledged
      else {
        size += new TextEncoder().encode(event).length + 1
        if (chosen.length && size > MAX_BODY) break
        chosen.push({ key, event })
      }
    }
    return chosen
  }

  settle(key, event) {
    this.leave(key)
    if (!this.erase(key, event)) this.settled.set(key, event)
  }

  park(key, refusal) {
    const text = JSON.stringify(refusal)
    const aside = this.free(this.aside + key.slice(this.events.length), text)
    if (this.attempt((storage) => storage.setItem(aside, text))) return this.settle(key, refusal.event)
    this.leave(key)
    this.refused.set(key, refusal) // the event stays where it is in the storage
  }

  countCopies(batch, copies) {
    if (copies > 0 && globalThis.navigator?.onLine === false) return 0
    for (const { key } of batch) this.note(key, (vote) => ({ unanswered: (vote.unanswered ?? 1) + copies }))
    return copies
  }

  note(key, change) {
    const [id] = key.slice(this.events.length).split("+")
    let vote = this.unrecorded.get(id)
    this.attempt(() => (vote ??= JSON.parse(this.read(this.votes + id))))
    if (vote) this.record({ ...vote, ...change(vote) })
  }

  record(vote) {
    if (this.attempt((storage) => storage.setItem(this.votes + vote.id, JSON.stringify(vote)))) this.unrecorded.delete(vote.id)
    else this.unrecorded.set(vote.id, vote)
  }

  leave(key) {
    this.own.delete(key)
    this.left?.delete(key)
    this.unstored.delete(key)
  }

  erase(key, event) {
    return this.attempt((storage) => storage.getItem(key) === event && storage.removeItem(key))
  }

  free(key, value) {
    let there = this.own.get(key) ?? null
    if (there === null && !this.attempt((storage) => (there = storage.getItem(key)))) return `${key}+${newId()}`
    return !this.refused.has(key) && (there === null || there === value) ? key : this.free(`${key}+`, value)
  }

  tidy() {
    const [oldest] = this.own.keys()
    let kept
    if (oldest && this.attempt((storage) => (kept = storage.getItem(oldest))) && kept === null) {
      this.unstored = new Set(this.own.keys())
    }
    for (const [key, event] of this.settled) {
      if (!this.erase(key, event)) break
      this.settled.delete(key)
    }
    for (const key of this.unstored) {
      if (!this.attempt((storage) => storage.setItem(key, this.own.get(key)))) break
      this.unstored.delete(key)
    }
    for (const [key, refusal] of [...this.refused]) {
      this.refused.delete(key)
      this.park(key, refusal)
      if (this.refused.has(key)) break
    }
  }

  waiting() {
    return [...new Set([...this.keys(this.events).filter((key) => !this.refused.has(key)), ...this.own.keys()])].sort()
  }

  parked() {
    const stored = this.keys(this.aside).map((key) => JSON.parse(this.read(key)))
    return [...stored.filter(Boolean), ...this.refused.values()] // one may be unreadable just now
  }

  takeParked() {
    const taken = this.parked()
    for (const key of this.keys(this.aside)) this.settle(key, this.read(key))
    for (const [key, { event }] of this.refused) this.settle(key, event)
    this.refused.clear()
    return taken
  }

  trouble() {
    const parked = this.parked()
    if (this.unstored.size) return `${this.unstored.size} ${this.unstored.size > 1 ? "events are" : "event is"} in memory only, and lost if the page closes now: ${this.fault}`
    if (this.unreadable) return `what earlier pages have left cannot be read: ${this.fault}`
    return parked.length ? `${parked.length} ${parked.length > 1 ? "events were refused, the last" : "event was refused"} with ${parked.slice(-1)[0].reason}` : null
  }

  keys(start) {
    const written = start === this.aside ? '{"event":' : '{"id":'
    const found = []
    let count = 0
    this.unreadable = !this.attempt((storage) => (count = storage.length))
    for (let place = 0; place < count; place++) {
      const read = this.attempt((storage) => {
        const key = storage.key(place)
        if (key?.startsWith(start) && !this.settled.has(key) && storage.getItem(key)?.startsWith(written)) found.push(key)
      })
      this.unreadable ||= !read
    }
    return found.sort()
  }

  read(key) {
    let value = this.own.get(key) ?? null
    if (value === null) this.attempt((storage) => (value = storage.getItem(key)))
    return value
  }

  attempt(call) {
    try {
      call(this.storage)
      return true
    } catch (error) {
      this.fault = error
      return false
    }
  }
}

const bodyOf = (batch) => `[${batch.map(({ event }) => event).join(",")}]`

// Longer each time, never in step with other clients.
function pauseMs(failures) {
  const most = Math.min(FIRST_PAUSE_MS * 2 ** (failures - 1), LAST_PAUSE_MS)
  return most / 2 + (Math.random() * most) / 2
}

// A browser that blocks localStorage throws.
function pageStorage() {
  let fault = new Error("this page has no storage")
  try {
    if (globalThis.localStorage) return globalThis.localStorage
  } catch (error) {
    fault = error
  }
  const refuse = () => {
    throw fault
  }
  return { length: 0, key: () => null, getItem: () => null, setItem: refuse, removeItem() {} }
}
