// The live page: shows snapshots, and handles keys and buttons. The token comes from the URL's fragment.

import { showFelt } from "/felt.js"
import { fitTexts } from "/fit.js"
import { showPolls } from "/polls.js"
import { PathMap, element, isHidden } from "/map.js"
import { readStored, writeStored } from "/storage.js"
import { cause, number, t } from "/texts.js"

const WHEN = new Intl.DateTimeFormat(t("language.dates"), { dateStyle: "medium", timeStyle: "medium" })
const $ = (id) => document.getElementById(id)
const still = matchMedia("(prefers-reduced-motion: reduce)")
const POLL_ACTIONS = ["open", "close"] // their buttons are on the poll's screen
const ON_POLL_SCREEN = ["open", "vote", "kill", "count", "close"]
const STALE_MS = 3000

const token = (() => {
  const given = location.hash.slice(1)
  if (given) {
    writeStored("sessionStorage", "token", given)
    history.replaceState(null, "", location.pathname)
  }
  return readStored("sessionStorage", "token") ?? ""
})()
addEventListener("hashchange", () => location.reload()) // a new link differs only in its token

const map = new PathMap($("places"), $("flows"), openNode)
let snapshot = null
let recording = null // during playback: { wholes, place, playing, fromMs, beganMs }
let heardMs = performance.now()
let skewMs = 0 // the server's clock minus this browser's
let refusal = { line: "", atMs: 0 }
const ASK_AGAIN_MS = 4000 // time to press Reset a second time
let resetAskedMs = -ASK_AGAIN_MS

// -- receiving snapshots

function listen() {
  const source = new EventSource(`/snapshots?token=${encodeURIComponent(token)}`)
  source.onmessage = (event) => {
    heardMs = performance.now()
    if (!recording) show(JSON.parse(event.data))
  }
  source.onerror = async () => {
    if (source.readyState !== EventSource.CLOSED) return // it reconnects by itself
    const why = await refused()
    if (why) stop(why)
    else setTimeout(listen, 1000)
  }
}

async function refused() {
  try {
    const answer = await ask("/snapshot")
    return answer.status === 401 ? await answer.text() : ""
  } catch {
    return ""
  }
}

const ask = (path, method = "GET") => fetch(path, { method, headers: { Authorization: `Bearer ${token}` } })

function stop(why) {
  $("stop").hidden = false
  $("stop").firstElementChild.textContent = why
}

// -- display

function show(now) {
  snapshot = now
  skewMs = now.at_ms - Date.now()
  document.body.classList.remove("waiting")
  const { title } = $("show").dataset
  document.title = title || `${now.show} · primetime`
  text("show", title || now.show)
  const figure = headline(now)
  count(figure)
  text("goal", t("live.goal", { count: now.goal }))
  text("scale", now.scale === 1 ? t("live.full_scale") : t("live.scale", { scale: String(now.scale) }))
  const behind = now.counter.behind_s ? ` · ${ago(1000 * now.counter.behind_s)}` : ""
  const { total, counted } = now.counter
  const source = counted === "counted in Redis" ? t("live.counted_in_redis") : cause(counted, "live.no_counts")
  // The collectors' own total is not shown, since a killed one takes its last counts with it.
  text("since", (counted === "accepted" ? t("live.rate", { count: now.counter.rate }) : t("live.counted_since", { count: total, source })) + behind)
  const percent = (updates) => Math.min(100, (100 * updates) / now.goal)
  const part = percent(figure)
  $("fill").style.width = `${part}%`
  const best = now.counter.best ?? 0 // missing in recordings of earlier versions
  const burst = best >= now.goal / 10
  text("best", burst ? t("live.best", { count: best }) : "")
  $("best-mark").hidden = !burst
  $("best-mark").style.left = `max(0px, ${percent(best)}% - 3px)`
  $("fill").parentElement.setAttribute("aria-valuenow", part.toFixed(0))
  document.body.classList.toggle("reached", figure >= now.goal)
  curve(now.counter.history, now.goal / 5)
  showFelt(now.clients)
  map.show(now)
  showPolls(now)
  crowd(now.audience)
  proof(now)
  moments(now.moments)
  share(now.vote_at)
  money(now)
  pairs($("health"), Object.entries(now.health ?? {}))
  clock()
}

// Writes the caption of the large number, and returns that number. After a burst its result stays.
function headline({ counter: { last, best, rate, burst }, goal, moments }) {
  const isQuiet = rate < goal / 1000
  const hasResult = isQuiet && burst && !moments.some(({ id, state }) => id === "burst" && state === "running")
  const isPast = isQuiet && best >= goal / 10 && last < best
  text("hero-1", t(hasResult ? "live.burst_line_1" : "live.hero_line_1"))
  text("hero-2", hasResult ? t("live.burst_line_2", { seconds: Math.round(10 * burst[1]) / 10 }) : t(isPast ? "live.best_line_2" : "live.hero_line_2"))
  return hasResult ? burst[0] : isPast ? best : last
}

function text(id, words) {
  const place = $(id)
  if (place.textContent !== words) place.textContent = words
}

// The large number moves to its next value within one tick, instead of jumping.
let shown = 0
let goingFrom = 0
let goingTo = 0
let goingSince = 0

function count(value) {
  goingFrom = shown
  goingTo = value
  goingSince = performance.now()
  if (still.matches) step(Infinity)
  else requestAnimationFrame(step)
}

function step(now) {
  const part = Math.min(1, Math.max(0, (now - goingSince) / 240))
  shown = Math.round(goingFrom + (goingTo - goingFrom) * part)
  text("last", number.format(shown))
  if (part < 1) requestAnimationFrame(step)
}

function curve(history, most) {
  const top = Math.max(most, ...history)
  const points = history.map((rate, place) => `${((120 * place) / (history.length - 1)).toFixed(1)} ${(30 - (29 * rate) / top).toFixed(2)}`)
  $("curve").setAttribute("d", `M0 30L${points.join("L")}L120 30Z`)
  $("aim").setAttribute("d", `M0 ${(30 - (29 * most) / top).toFixed(2)}H120`)
  text("curve-says", t("live.history_caption", { count: most }))
}

// Viewers by the minute; the part of the rundown that made most of them act stands out.
function crowd(audience) {
  $("crowd").hidden = !audience // a session that an earlier version saved has none
  document.body.classList.toggle("crowded", Boolean(audience))
  if (!audience) return
  const { show, viewers, parts, trouble } = audience
  $("crowd").classList.toggle("old", Boolean(trouble))
  const most = Math.max(...viewers)
  const x = (minute) => ((100 * Math.min(minute, viewers.length)) / viewers.length).toFixed(2)
  const steps = viewers.map((each, minute) => `V${(30 - (29 * each) / (most || 1)).toFixed(2)}H${x(minute + 1)}`)
  $("crowd-curve").setAttribute("d", `M0 30${steps.join("")}V30Z`)
  const average = ([from, to]) => {
    const here = viewers.slice(Math.floor(from / 60_000), Math.max(Math.ceil(to / 60_000), Math.floor(from / 60_000) + 1))
    return here.reduce((sum, each) => sum + each, 0) / (here.length || 1)
  }
  const best = parts.reduce((one, other) => (one && average(one) >= average(other) ? one : other), null)
  $("crowd-best").setAttribute("d", best ? `M${x(best[0] / 60_000)} 0V30H${x(best[1] / 60_000)}V0Z` : "")
  $("crowd-parts").setAttribute("d", parts.map(([from]) => `M${x(from / 60_000)} 0V30`).join(""))
  text("crowd-name", t("live.viewers", { show }))
  const peak = t("live.peak", { count: most, minute: viewers.indexOf(most) })
  text("crowd-says", trouble ? cause(trouble, "live.no_counts") : best ? t("live.best_part", { peak, part: best[2] }) : peak)
  $("crowd-says").title = $("crowd-says").textContent
}

function proof(now) {
  const { proof } = now
  const known = proof.at_ms > 0
  for (const name of ["sent", "stored", "duplicates", "waiting", "dead"]) text(name, known || name === "waiting" ? number.format(proof[name]) : "–")
  const compared = proof.checked_ms > 0 || proof.missing > 0
  const doubt = proof.trouble || proof.doubts?.[0] || "" // recordings of earlier versions have no doubts
  const counted = proof.missing > 0 || !(doubt || proof.problems.length)
  text("missing", known && compared && counted ? number.format(proof.missing) : "–")
  const wrong = proof.missing > 0 || proof.problems.length > 0
  document.querySelector(".proof").classList.toggle("wrong", wrong)
  const fine = proof.comparing ? t("live.comparing") : !compared ? t("live.not_compared") : doubt ? t("live.not_proved") : proof.waiting ? t("live.none_so_far") : t("live.nothing_missing")
  text("mark", !known ? "" : wrong ? `✕ ${proof.problems[0] ?? t("live.not_stored")}` : fine)
  $("mark").title = proof.problems[0] ?? doubt
}

function share(address) {
  document.body.classList.toggle("shared", Boolean(address))
  if ($("scan").hidden === !address) return
  $("scan").hidden = !address
  if (address) import("/clip.js")
  if (address) $("scan-code").src = $("large-code").src = "/vote.svg"
  for (const place of document.querySelectorAll(".vote-at")) place.textContent = address.replace(/^\w+:\/+/, "")
}

// Prices: a summary on the page, all details in the drawer.
function money({ price, cost, capacity, nodes }) {
  text("price", price ?? "")
  pairs($("cost"), Object.entries(cost ?? {}))
  const rows = (capacity ?? []).map(({ name, least, most, size, hour }) => {
    const here = new Set(nodes.filter((node) => node.name.startsWith(`${name}-`)).map((node) => node.name)).size
    return [name, here || "–", least === most ? least : t("live.range", { least, most }), size, hour === null ? t("live.unknown") : hour.toFixed(3)]
  })
  const table = $("capacity")
  const words = JSON.stringify(rows)
  table.hidden = !rows.length
  if (table.dataset.words === words) return
  table.dataset.words = words
  table.tBodies[0].replaceChildren(...rows.map((row) => element("tr", "", ...row.map((cell, place) => element("td", [1, 2, 4].includes(place) ? "n" : "", String(cell))))))
}

function moments(all) {
  const reset = all.find((moment) => moment.id === "reset")
  resettable(reset)
  pollButtons(ON_POLL_SCREEN.flatMap((id) => all.filter((moment) => moment.id === id && !moment.hidden && isOnPollScreen(id))))
  for (const part of document.querySelectorAll("[data-needs]")) part.hidden = isHidden(snapshot, part.dataset.needs)
  const now = all.filter((moment) => moment.key && !moment.hidden && !POLL_ACTIONS.includes(moment.id))
  const place = $("buttons")
  const ids = now.map((moment) => moment.id).join()
  if (place.dataset.ids !== ids) {
    place.dataset.ids = ids
    place.replaceChildren(...now.map((moment) => {
      const button = element("button", "", element("span", "sign", element("kbd", "", moment.key.toUpperCase()), element("span", "how", "")), name(moment.name))
      button.type = "button"
      button.dataset.moment = moment.id
      button.addEventListener("click", () => begin(moment.id))
      return button
    }))
  }
  const signs = { ready: "", running: "…", done: "✓", failed: "✕" }
  now.forEach((moment, at) => {
    const button = place.children[at]
    button.className = moment.state
    button.setAttribute("aria-disabled", String(Boolean(moment.refused)))
    button.title = moment.refused || moment.line
    button.querySelector(".how").textContent = signs[moment.state]
  })
  tell(all, signs)
}

// V belongs there only while its phones would vote in the poll on that screen.
const isOnPollScreen = (id) => ON_POLL_SCREEN.includes(id) && (id !== "vote" || snapshot.room?.takes_invented_votes)

function pollButtons(actions) {
  const list = $("board-buttons")
  if (list.children.length !== actions.length) list.replaceChildren(...actions.map(({ key, name }) => element("button", "", element("kbd", "", key.toUpperCase()), ` ${name}`)))
  actions.forEach(({ id, refused }, index) => {
    list.children[index].onclick = () => begin(id)
    list.children[index].setAttribute("aria-disabled", String(Boolean(refused)))
  })
}

// The result of the last action, and of one that ran at the same time, such as a fault during a burst.
function tell(all, signs) {
  const refused = refusal.line && performance.now() < refusal.atMs + 4000
  const begun = all.filter((moment) => moment.state !== "ready")
  const ends = (moment) => (moment.state === "running" ? Infinity : moment.since_ms)
  const latest = begun.reduce((a, b) => (ends(b) > ends(a) || (ends(b) === ends(a) && b.began_ms > a.began_ms) ? b : a), begun[0])
  const beside = begun.filter((moment) => moment !== latest && ends(moment) >= latest.began_ms).sort((a, b) => b.began_ms - a.began_ms)[0]
  const lines = refused ? [["", refusal.line]] : !latest ? [["", t("live.ready")]] : [beside, latest].filter(Boolean).sort((a, b) => a.began_ms - b.began_ms).map((moment) => [moment.key.toUpperCase() || moment.name, `${moment.line} ${signs[moment.state]}`])
  text("board-line", refused ? refusal.line : isOnPollScreen(latest?.id) ? `${latest.line} ${signs[latest.state]}` : "")
  const words = JSON.stringify(lines)
  if ($("told").dataset.words === words) return
  $("told").dataset.words = words
  $("told").replaceChildren(...lines.map(([key, line]) => element("p", "", ...(key ? [element("kbd", "", key), " "] : []), line)))
}

// Reset must be pressed twice, because it deletes data.
function resettable(moment) {
  if (!moment) return
  const asked = performance.now() < resetAskedMs + ASK_AGAIN_MS
  $("reset").setAttribute("aria-disabled", String(Boolean(moment.refused)))
  text("reset", asked ? t("live.reset_again") : t("live.reset"))
  text("reset-says", moment.state !== "ready" ? moment.line : moment.refused ? t("live.not_now", { why: moment.refused }) : t("live.reset_text"))
}

// The first word in large type, readable from a distance, with the rest below it.
function name(words) {
  const [first, ...more] = words.split(" ")
  return more.length ? element("span", "", `${first} `, element("small", "", more.join(" "))) : element("span", "", first)
}

function clock() {
  const nowMs = Date.now() + skewMs
  const stale = performance.now() - heardMs
  const lost = stale > STALE_MS && !recording
  document.body.classList.toggle("stale", lost && snapshot !== null)
  const played = recording && t("live.recorded", { when: WHEN.format(snapshot.at_ms) })
  text("contact", played ? played : lost ? t("live.disconnected", { seconds: Math.round(stale / 1000) }) : snapshot ? t("live.live", { topology: snapshot.topology }) : t("live.connecting"))
  if (!snapshot) return
  const { proof, next } = snapshot
  const words = []
  if (proof.at_ms) words.push(t("live.ledger_read", { ago: ago(nowMs - proof.at_ms) }))
  words.push(proof.checked_ms ? t("live.ids_compared", { ago: ago(nowMs - proof.checked_ms) }) : t("live.ids_not_compared"))
  if (snapshot.verified_ms && !recording) words.push(t("live.checks_run", { ago: ago(nowMs - snapshot.verified_ms) }))
  if (proof.trouble) words.push(t("live.error", { error: cause(proof.trouble, "map.no_response") }))  // last: a long one is cut off
  text("age", words.join(" · "))
  const comes = next && next.at_ms >= nowMs
  $("next").classList.toggle("soft", !comes)
  text("next-in", comes ? countdown(next.at_ms - nowMs) : "")
  const cue = comes ? next.name.match(/\[(.)\]$/)?.[1].toLowerCase() : ""
  text("next-name", cue ? `${t(`live.cue_${cue}`)} [${cue.toUpperCase()}]` : comes ? next.name : recording ? "" : t("live.start_script"))
  for (const item of document.querySelectorAll("[data-cue]")) item.toggleAttribute("data-next", item.dataset.cue === cue)
  leaves(snapshot.expires_ms, nowMs)
  fitTexts()
}

function leaves(atMs, nowMs) {
  const left = atMs ? countdown(atMs - nowMs) : ""
  text("expiry", atMs ? t("live.expiry", { time: left }) : "")
  $("stay").hidden = !atMs
  text("stay-says", atMs ? t("live.hosts_expire", { time: left }) : t("live.hosts_stay"))
}

function ago(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000))
  const [each, unit] = seconds < 90 ? [1, "s"] : seconds < 5400 ? [60, "min"] : [3600, "h"]
  return t("live.ago", { count: Math.round(seconds / each), unit })
}

function countdown(ms) {
  const seconds = Math.max(0, Math.ceil(ms / 1000))
  const [h, m, s] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60]
  const two = (part) => String(part).padStart(2, "0")
  return h ? `${h}:${two(m)}:${two(s)}` : `${m}:${two(s)}`
}

function pairs(list, entries) {
  const words = JSON.stringify(entries)
  if (list.dataset.words === words) return
  list.dataset.words = words
  list.replaceChildren(...entries.flatMap(([name, value]) => [element("dt", "", name), element("dd", "", value)]))
}

// -- playback of a recording, whose format is described in primetime/stage/recording.py

function play(changes) {
  if (!changes.length) return refuse(t("live.empty_recording"))
  const wholes = []
  let whole = {}
  for (const change of changes) {
    whole = { ...whole, ...change }
    const refused = whole.moments.map((moment) => ({ ...moment, refused: t("live.recording_refusal") }))
    wholes.push({ ...whole, moments: refused, next: null, vote_at: "" })
  }
  recording = { wholes, beganMs: performance.now(), fromMs: 0, playing: true, place: -1 }
  $("drawer").close()
  $("player").hidden = false
  $("leave").hidden = !token
  $("place").max = String(lengthMs())
  document.body.classList.add("recorded")
  seek(0)
  requestAnimationFrame(roll)
}

const HISTORY = 120, STEP_MS = 500 // the same as in live snapshots

// The index of the last snapshot at or before a time; -1 before the first.
const placeAt = (ms) => recording.wholes.findLastIndex((each) => each.at_ms <= ms)

function ratesUntil(place) {
  const { at_ms } = recording.wholes[place]
  return Array.from({ length: HISTORY }, (_, step) => recording.wholes[placeAt(at_ms - STEP_MS * (HISTORY - 1 - step))]?.counter.rate ?? 0)
}

const lengthMs = () => recording.wholes.at(-1).at_ms - recording.wholes[0].at_ms
const atMs = () => Math.min(lengthMs(), recording.fromMs + (recording.playing ? performance.now() - recording.beganMs : 0))

function seek(ms) {
  recording.fromMs = ms
  recording.beganMs = performance.now()
  frame()
}

function roll() {
  if (!recording) return
  if (recording.playing) frame()
  if (recording.playing && atMs() >= lengthMs()) pause(true)
  requestAnimationFrame(roll)
}

function frame() {
  const ms = atMs()
  const place = placeAt(recording.wholes[0].at_ms + ms)
  if (place !== recording.place) {
    recording.place = place
    const whole = recording.wholes[place]
    show({ ...whole, counter: { ...whole.counter, history: ratesUntil(place) } })
  }
  $("place").value = String(ms)
  text("elapsed", t("live.elapsed", { part: countdown(Math.floor(ms / 1000) * 1000), whole: countdown(lengthMs()) }))
}

function pause(paused) {
  recording.fromMs = atMs()
  recording.beganMs = performance.now()
  if (!paused && recording.fromMs >= lengthMs()) recording.fromMs = 0
  recording.playing = !paused
  frame()
  $("play").lastElementChild.textContent = paused ? t("live.play") : t("live.pause")
}

function leave() {
  recording = null
  $("player").hidden = true
  document.body.classList.remove("recorded")
}

async function open_(file) {
  const page = new DOMParser().parseFromString(await file.text(), "text/html")
  const found = page.getElementById("recorded")
  if (found) play(JSON.parse(found.textContent))
  else refuse(t("live.not_a_session", { file: file.name }))
}

async function save() {
  const answer = await ask("/session.html")
  if (!answer.ok) return refuse(await answer.text())
  const link = document.createElement("a")
  link.href = URL.createObjectURL(await answer.blob())
  link.download = `${snapshot.show}-${new Date().toISOString().slice(0, 16).replace(":", "")}.html`
  link.click()
  URL.revokeObjectURL(link.href)
}

// -- requests

async function begin(id) {
  if (recording) return refuse(t("live.is_recording"))
  try {
    const answer = await ask(`/moments/${id}`, "POST")
    if (answer.status === 202) refusal.line = ""
    else refuse(answer.status === 409 ? (await answer.json()).refused : await answer.text())
  } catch {
    refuse(t("live.no_server"))
  }
}

function refuse(line) {
  refusal = { line, atMs: performance.now() }
  if (snapshot) moments(snapshot.moments)
}

function reset() {
  const again = performance.now() < resetAskedMs + ASK_AGAIN_MS
  resetAskedMs = again ? -ASK_AGAIN_MS : performance.now()
  if (again) begin("reset")
  if (snapshot) moments(snapshot.moments)
}

async function stay() {
  try {
    const answer = await ask("/expiry", "POST")
    if (!answer.ok) refuse((await answer.json()).refused)
  } catch {
    refuse(t("live.no_server"))
  }
}

async function openNode(name) {
  if (recording) return refuse(t("live.recording_without_hosts"))
  text("node-name", name)
  $("node-body").replaceChildren(element("p", "soft", t("live.loading")))
  $("node").showModal()
  let found
  try {
    found = await (await ask(`/nodes/${encodeURIComponent(name)}`)).json()
  } catch {
    found = { trouble: t("live.no_server") }
  }
  const body = []
  const section = (title, ...parts) => body.push(element("h3", "", title), ...parts)
  if (found.trouble) body.push(element("p", "", found.trouble))
  if (found.groups) body.push(element("p", "soft", found.groups.join(" · ")))
  const verified = found.verified
  if (!isHidden(snapshot, "verify")) section(t("live.checks"), ...(verified == null ? [element("p", "", t("live.checks_not_run"))] : verified.length ? verified.map((check) => element("p", "", `✕ ${check}`)) : [element("p", "", t("live.checks_passed", { ago: ago(Date.now() + skewMs - found.verified_ms) }))]))
  if (found.services) section(t("live.services"), list(found.services.map(([unit, state]) => [unit, state === "running" ? t("live.running") : state])))
  if (found.shipper?.sinks) section("Shipper", list(Object.entries(found.shipper.sinks).flatMap(([sink, said]) => [[t("live.sink_waiting", { sink }), number.format(said.lag_events ?? 0)], [t("live.sink_shipped", { sink }), number.format(said.events ?? 0)], ...(said.last_error ? [[t("live.sink_error", { sink }), said.last_error]] : [])])))
  if (found.figures) section("Host", list(found.figures))
  if (found.log) section(t("live.log"), element("pre", "", found.log.join("\n")))
  if (found.logs) section(t("live.warnings"), element("pre", "", found.logs))
  $("node-body").replaceChildren(...body)
}

function list(entries) {
  const made = element("dl", "pairs")
  pairs(made, entries)
  return made
}

const other = { dark: "light", light: "dark" }

// Safari needs the prefix before version 16.4.
async function toggleFullScreen() {
  const root = document.documentElement
  if (document.fullscreenElement ?? document.webkitFullscreenElement) await (document.exitFullscreen ?? document.webkitExitFullscreen).call(document)
  else await (root.requestFullscreen ?? root.webkitRequestFullscreen).call(root)
}

// WebKit puts the full-screen page above the dialogs that are open. The dialog with the focus stays on top.
function raiseDialogs() {
  const hasFocus = (dialog) => Number(dialog.contains(document.activeElement))
  for (const dialog of [...document.querySelectorAll("dialog[open]")].sort((a, b) => hasFocus(a) - hasFocus(b))) {
    dialog.close()
    dialog.showModal()
  }
}

const KEYS = {
  d: () => ($("drawer").open ? $("drawer").close() : $("drawer").showModal()),
  f: () => toggleFullScreen().catch(() => {}), // an iPhone has none
  s: () => recording || ask("/script", "POST").catch(() => refuse(t("live.no_server"))),
  w: () => recording || save().catch(() => refuse(t("live.no_server"))),
  " ": () => recording && pause(recording.playing),
  q: () => ($("code").open ? $("code").close() : $("code").showModal()),
  t: () => {
    const root = document.documentElement
    root.dataset.theme = other[getComputedStyle(root).colorScheme]
  },
}

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.repeat) return
  const key = event.key.toLowerCase()
  if (key === " " && (!recording || event.target.closest("button, input"))) return // activates the focused element
  if (KEYS[key]) {
    event.preventDefault()
    KEYS[key]()
    fitTexts()
    return
  }
  if (document.querySelector("dialog[open]:not(#code)")) return
  const moment = snapshot?.moments.find((each) => each.key === key)
  if (moment && (!$("code").open || isOnPollScreen(moment.id))) begin(moment.id)
})
for (const change of ["fullscreenchange", "webkitfullscreenchange"]) document.addEventListener(change, raiseDialogs)
addEventListener("resize", () => snapshot && showPolls(snapshot)) // WebKit keeps the old widths of unchanged texts
$("open-drawer").addEventListener("click", KEYS.d)
$("scan").addEventListener("click", KEYS.q)
$("turn").addEventListener("click", KEYS.s)
$("reset").addEventListener("click", reset)
$("stay").addEventListener("click", stay)
$("save").addEventListener("click", KEYS.w)
$("play").addEventListener("click", () => pause(recording.playing))
$("place").addEventListener("input", () => seek(Number($("place").value)))
$("leave").addEventListener("click", leave)
$("replay").addEventListener("change", () => $("replay").files.length && open_($("replay").files[0]))

setInterval(clock, 500)
const saved = $("recorded")
if (saved) play(JSON.parse(saved.textContent))
else if (token) listen()
else stop(t("live.no_token"))
