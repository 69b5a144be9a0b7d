// Tells a page which show its viewer watches and where in it they are, from a signal in the show's sound.
// It needs primetime-signal-{worklet,worker,decoder}.js beside it. No sound leaves the device. See docs/develop/signal.md.
//
//   const clock = new ShowClock([{ show: "quiz-20261121" }])
//   button.onclick = () => clock.listen()
//   clock.at("quiz-20261121", 600_000, openQuestion)
//   client.send(clock.stamp({ user: "u1", type: "vote", data: { poll: "q1", choice: "a" } }))

const MAX_POS_MS = 86_400_000
const DEFAULT_TO_MS = 3 * 3600_000
const JUMP_MS = 250 // a smaller difference is smoothed; a larger one needs two fixes that agree
const SMOOTHING = 0.25 // the share of a small difference that one fix corrects
const HOLD_MS = 15_000 // without a fix, until the clock is "holding"
const BEHIND_MS = 120_000, AHEAD_MS = 60_000 // searched first, around the expected position: streams are late
const SLEEP_MS = 1000 // a hidden page whose monotonic clock lost more than this has slept
const VOTES_KEY = "primetime-signal-votes", MAX_POLLS = 200
const MICROPHONE = { audio: { echoCancellation: false, noiseSuppression: false, autoGainControl: false } }

// Dispatches "change" when `state` changes and when the position jumps.
export class ShowClock extends EventTarget {
  constructor(shows, { storage } = {}) {
    super()
    if (!shows?.length) throw new Error('a clock needs the shows that it may hear, for example [{ show: "quiz-20261121" }]')
    this.shows = shows.map(candidate)
    this.votes = new Votes(storage)
    this.state = "off"
    this.anchor = scheduled(this.shows) // { show, offsetMs, heard }: the position is performance.now() + offsetMs
    this.floorMs = -Infinity // smoothing never takes the position below this
    this.jump = null // a fix far from the anchor, which waits for a second one
    this.cues = new Set()
    this.session = null
    globalThis.document?.addEventListener("visibilitychange", () => this.followSleep())
  }

  // Asks for the microphone and starts to search. Call it from a tap. After a rejection the clock counts on.
  listen() {
    if (!this.session) {
      const session = (this.session = { cleanUps: [] })
      session.started = this.start(session).catch((error) => {
        if (this.session !== session) return // stopped meanwhile
        this.stop()
        throw error
      })
    }
    return this.session.started
  }

  async start(session) {
    if (!globalThis.navigator?.mediaDevices) throw new Error("browsers offer the microphone only to pages with HTTPS")
    const own = (cleanUp) => {
      if (this.session === session) return session.cleanUps.push(cleanUp)
      cleanUp()
      throw new Error("stopped")
    }
    const context = new AudioContext() // before the first await, while the tap still counts
    own(() => context.close())
    this.enter("searching")
    const stream = await navigator.mediaDevices.getUserMedia(MICROPHONE)
    own(() => stream.getTracks().forEach((track) => track.stop()))
    // Without the query, Vite makes a data: URL of this small file, which `script-src 'self'` forbids.
    await context.audioWorklet.addModule(new URL("./primetime-signal-worklet.js?no-inline", import.meta.url))
    const worker = new Worker(new URL("./primetime-signal-worker.js", import.meta.url), { type: "module" })
    own(() => worker.terminate())
    const { port1, port2 } = new MessageChannel()
    await new Promise((resolve, reject) => {
      own(resolve)
      worker.onmessage = resolve
      worker.onerror = () => reject(new Error("primetime-signal-worker.js or its decoder could not be loaded"))
      worker.postMessage({ port: port1, rate: context.sampleRate, ...this.ranges() }, [port1])
    })
    own(() => (worker.onmessage = null))
    // A fix is dated by its sample, since it may have waited in a queue.
    worker.onmessage = ({ data }) => this.hear(data.show, data.posMs + 1000 * (context.currentTime - data.timeS))
    worker.onerror = stream.getTracks()[0].onended = () => this.stop()
    const tap = new AudioWorkletNode(context, "primetime-tap", { channelCount: 1, channelCountMode: "explicit" })
    tap.port.postMessage(port2, [port2])
    session.source = context.createMediaStreamSource(stream) // referenced, so that it is not collected
    session.source.connect(tap).connect(context.destination) // the tap's output is silence
    session.context = context
    const resume = () => context.resume().catch(() => {})
    context.onstatechange = () => context.state !== "running" && this.session === session && resume() // iOS, after a call
    resume()
    this.enter("searching") // the time of the permission dialog does not count
  }

  // Frees the microphone. The clock counts on, and cues still fire.
  stop() {
    const cleanUps = this.session?.cleanUps ?? []
    this.session = this.jump = null
    for (const cleanUp of cleanUps) cleanUp()
    this.enter("off")
  }

  // { show, pos_ms }, or null while the position is unknown or the show has not begun.
  now() {
    const posMs = this.anchor ? this.position() : -1
    return posMs < 0 ? null : { show: this.anchor.show, pos_ms: Math.min(Math.floor(posMs), MAX_POS_MS) }
  }

  // Sets the position without sound, for example from a video player. The next fix replaces it.
  set(show, posMs) {
    if (!Number.isFinite(posMs)) throw new TypeError(`the position is ${posMs}: pass milliseconds`)
    this.move({ show, offsetMs: posMs - performance.now(), heard: false })
  }

  // Calls `callback` once, when the show is at or past `posMs`. Returns a function that cancels this.
  at(show, posMs, callback) {
    if (!Number.isFinite(posMs)) throw new TypeError(`the position is ${posMs}: pass milliseconds`)
    const cue = { show, posMs, callback }
    this.cues.add(cue)
    queueMicrotask(() => this.fireCues())
    return () => {
      this.cues.delete(cue)
      queueMicrotask(() => this.fireCues())
    }
  }

  // A copy of the event with `show` and `pos_ms`. The highest position wins a poll, so a vote always gets a higher one
  // than this device's last vote in its poll, even if the clock has stepped back.
  stamp(event) {
    const stamped = { show: this.anchor?.show ?? this.shows[0].show, pos_ms: 0, ...event, ...this.now() }
    if (stamped.type === "vote") stamped.pos_ms = this.votes.after(`${stamped.show}:${stamped.data?.poll}`, stamped.pos_ms)
    return stamped
  }

  // Takes a fix: `show` is at `posMs` now.
  hear(show, posMs) {
    const fix = { show, offsetMs: posMs - performance.now(), heard: true }
    const agrees = (other) => other?.show === show && Math.abs(other.offsetMs - fix.offsetMs) < JUMP_MS
    if (this.anchor?.heard && agrees(this.anchor)) {
      this.floorMs = this.position()
      this.anchor.offsetMs += SMOOTHING * (fix.offsetMs - this.anchor.offsetMs)
      this.jump = null
      this.enter("locked")
    } else if (!this.anchor?.heard || agrees(this.jump)) this.move(fix, "locked")
    else this.jump = fix
  }

  position() {
    return Math.max(this.floorMs, performance.now() + this.anchor.offsetMs)
  }

  move(anchor, state) {
    this.anchor = anchor
    this.floorMs = -Infinity
    this.jump = null
    if (state) return this.enter(state, true)
    this.dispatchEvent(new Event("change"))
    this.fireCues()
  }

  enter(state, moved = false) {
    const changed = moved || state !== this.state
    this.state = state
    clearTimeout(this.holdTimer)
    if (state === "searching" || state === "locked") this.holdTimer = setTimeout(() => this.enter("holding"), HOLD_MS)
    if (changed) this.dispatchEvent(new Event("change"))
    this.fireCues()
  }

  // While it searches, cues wait: a position by the schedule would open a question before a late stream has asked it.
  fireCues() {
    clearTimeout(this.cueTimer)
    while (this.anchor && this.state !== "searching") {
      const [cue] = [...this.cues].filter(({ show }) => show === this.anchor.show).sort((a, b) => a.posMs - b.posMs)
      if (!cue) return
      const waitMs = Math.max(cue.posMs, 0) - this.position()
      if (waitMs > 0) {
        clearTimeout(this.cueTimer)
        this.cueTimer = setTimeout(() => this.fireCues(), Math.min(Math.ceil(waitMs), MAX_POS_MS))
        return
      }
      this.cues.delete(cue)
      try {
        cue.callback(this.now())
      } catch (error) {
        globalThis.reportError?.(error) // the other cues still fire
      }
    }
  }

  // The positions to search at first, and later.
  ranges() {
    const everywhere = this.shows.map(({ show, fromMs, toMs }) => ({ show, fromMs, toMs }))
    const near = this.shows.map(({ show, fromMs, toMs, startsAt }, index) => {
      const expectedMs = Date.now() - startsAt // NaN without a start
      const range = { show, fromMs: Math.max(fromMs, expectedMs - BEHIND_MS), toMs: Math.min(toMs, expectedMs + AHEAD_MS) }
      return range.fromMs < range.toMs ? range : everywhere[index]
    })
    return { near: near.some((range, index) => range !== everywhere[index]) ? near : everywhere, everywhere }
  }

  // On many devices the monotonic clock stands still during sleep. The time of day says for how long.
  followSleep() {
    const skewMs = Date.now() - performance.now()
    const sleptMs = skewMs - this.hiddenSkewMs
    this.hiddenSkewMs = document.hidden ? skewMs : NaN
    if (document.hidden) return
    this.session?.context?.resume().catch(() => {})
    if (this.anchor && sleptMs > SLEEP_MS) this.move({ ...this.anchor, offsetMs: this.anchor.offsetMs + sleptMs })
  }
}

// The position of the last vote in each poll. The storage shares them with other tabs and later pages.
class Votes {
  constructor(storage) {
    this.storage = storage
    this.last = new Map()
  }

  // The position for a new vote: `posMs`, or the lowest one that beats the last vote.
  after(poll, posMs) {
    this.attempt((storage) => {
      for (const [key, stored] of JSON.parse(storage.getItem(VOTES_KEY)) ?? []) {
        if (Number.isInteger(stored) && stored > (this.last.get(key) ?? -1)) this.last.set(key, stored)
      }
    })
    const winning = Math.min(Math.max(posMs, (this.last.get(poll) ?? -1) + 1), MAX_POS_MS)
    this.last.delete(poll) // to the end, so that the oldest polls leave the storage first
    this.last.set(poll, winning)
    this.attempt((storage) => storage.setItem(VOTES_KEY, JSON.stringify([...this.last].slice(-MAX_POLLS))))
    return winning
  }

  attempt(call) {
    try {
      call(this.storage ?? globalThis.localStorage)
    } catch {} // forbidden, full or damaged: this page's own votes are still known
  }
}

function candidate({ show, fromMs = 0, toMs = Math.min(fromMs + DEFAULT_TO_MS, MAX_POS_MS), startsAt }) {
  if (typeof show !== "string" || !show) throw new TypeError('each show needs a name, for example { show: "quiz-20261121" }')
  if (!(0 <= fromMs && fromMs < toMs && toMs <= MAX_POS_MS)) throw new RangeError(`${show}: use 0 <= fromMs < toMs <= ${MAX_POS_MS}`)
  const start = new Date(startsAt ?? NaN).getTime()
  if (startsAt != null && Number.isNaN(start)) throw new RangeError(`${show}: startsAt is not a time: ${startsAt}`)
  return { show, fromMs, toMs, startsAt: start }
}

// The anchor by the schedule: the show that started last and is not over, else the next one. Null if there is none.
function scheduled(shows) {
  const now = Date.now()
  const open = shows.filter(({ startsAt, toMs }) => now < startsAt + toMs).sort((a, b) => a.startsAt - b.startsAt)
  const chosen = open.filter(({ startsAt }) => startsAt <= now).pop() ?? open[0]
  return chosen ? { show: chosen.show, offsetMs: now - chosen.startsAt - performance.now(), heard: false } : null
}
