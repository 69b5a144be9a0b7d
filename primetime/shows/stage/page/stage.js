// The live page: draws snapshots, and sends keys to the server, which has the state. The token is in the URL's fragment.

import { showFelt } from "/felt.js"
import { showFigures } from "/figures.js"
import { fitTexts } from "/fit.js"
import { admitsPhones, showPolls } from "/polls.js"
import { PathMap, element, isHidden } from "/map.js"
import { readStored, writeStored } from "/storage.js"
import { ago, cause, number, t, text } from "/texts.js"

const WHEN = new Intl.DateTimeFormat(t("language.dates"), { dateStyle: "medium", timeStyle: "medium" })
const DAY = new Intl.DateTimeFormat(t("language.dates"), { dateStyle: "long", timeZone: "UTC" })
const PRICE = new Intl.NumberFormat(t("language.locale"), { minimumFractionDigits: 3, maximumFractionDigits: 3 })
const SERVICE_STATES = ["running", "idle", "paused", "dead"] // any other is the cause of a failure
const $ = (id) => document.getElementById(id)
const POLL_ACTIONS = ["open", "close"] // their buttons are on the poll's screen
const STATE_SIGNS = { ready: "", running: "…", done: "✓", failed: "✕", stopped: "" }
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
const REFUSAL_MS = 6000
let hasSnapshot
let requests = new Promise((resolve) => (hasSnapshot = resolve)) // those of keys, in their order
const ELAPSED_FROM_MS = 10_000 // an action that takes longer shows its time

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
  hasSnapshot()
  skewMs = now.at_ms - Date.now()
  document.body.classList.remove("waiting")
  const { title } = $("show").dataset
  document.title = title || `${titleOf(now.show)} · primetime`
  text("show", title || titleOf(now.show))
  showFigures(now)
  curve(now.counter.history, now.goal / 5)
  showFelt(now.clients)
  map.show(now)
  showPolls(now)
  crowd(now.audience)
  moments(now.moments)
  share(now)
  money(now)
  pairs($("health"), Object.entries(now.health ?? {}))
  clock()
}

// Without a brand, quiz-20261121 is called "Quiz, 21 November 2026".
function titleOf(show) {
  const [, name, year, month, day] = show.match(/^(.+?)(?:-(\d{4})(\d\d)(\d\d))?$/)
  const date = new Date(`${year}-${month}-${day}`)
  const words = (isNaN(date) ? show : name).replace(/[-_]/g, " ")
  const capitalized = words[0].toUpperCase() + words.slice(1)
  return isNaN(date) ? capitalized : `${capitalized}, ${DAY.format(date)}`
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

// A code is shown only if a phone can open its address. Otherwise the page names the command that lets phones in.
function share(now) {
  const hasCode = admitsPhones(now)
  const command = now.commands?.share ?? ""
  document.body.classList.toggle("shared", hasCode)
  if (now.vote_at) import("/clip.js")
  if (hasCode && $("scan").hidden) $("scan-code").src = $("large-code").src = "/vote.svg"
  $("scan").hidden = !hasCode
  text("vote-at", hasCode ? now.vote_at.replace(/^\w+:\/+/, "") : "")
  for (const hint of document.querySelectorAll(".share-hint")) {
    hint.hidden = !command
    if (hint.querySelector("code").textContent === command) continue // or the presenter could not select it
    hint.querySelector(".advice").textContent = t(now.commands?.stop ? "live.share_stop" : "live.share")
    hint.querySelector("code").textContent = command
    hint.querySelector(".address").hidden = !command.includes("ADDRESS")
  }
}

// Prices: a summary on the page, all details in the drawer.
function money({ price, cost, capacity, nodes }) {
  text("price", price ?? "")
  pairs($("cost"), Object.entries(cost ?? {}))
  const rows = (capacity ?? []).map(({ name, least, most, size, hour }) => {
    const here = new Set(nodes.filter((node) => node.name.startsWith(`${name}-`)).map((node) => node.name)).size
    return [name, here || "–", least === most ? least : t("live.range", { least, most }), size, hour === null ? t("live.unknown") : PRICE.format(hour)]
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
  pollButtons(all.filter((moment) => moment.is_on_poll_screen && !moment.hidden).sort((a, b) => (b.id === "open") - (a.id === "open")))
  endButton(all.find((moment) => moment.id === "close" && !moment.hidden))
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
  now.forEach((moment, at) => {
    const button = place.children[at]
    button.className = moment.state
    button.setAttribute("aria-disabled", String(Boolean(moment.refused)))
    button.title = moment.refused || moment.line
    button.querySelector(".how").textContent = STATE_SIGNS[moment.state]
  })
  tell(all)
}

function endButton(close) {
  $("end").hidden = !close || !snapshot.room?.is_demo
  $("end").classList.toggle("idle", snapshot.room?.state !== "open")
  $("end").setAttribute("aria-disabled", String(Boolean(close?.refused)))
}

function pollButtons(actions) {
  const list = $("board-buttons")
  if (list.children.length !== actions.length) list.replaceChildren(...actions.map(({ key, name }) => element("button", "", element("kbd", "", key.toUpperCase()), ` ${name}`)))
  actions.forEach(({ id, refused }, index) => {
    list.children[index].onclick = () => begin(id)
    list.children[index].setAttribute("aria-disabled", String(Boolean(refused)))
  })
}

// The result of the last action, and of one that ran at the same time, such as a fault during a burst.
function tell(all) {
  const refused = lastRefusal()
  const begun = all.filter((moment) => moment.state !== "ready")
  const ends = (moment) => (moment.state === "running" ? Infinity : moment.since_ms)
  const latest = begun.reduce((a, b) => (ends(b) > ends(a) || (ends(b) === ends(a) && b.began_ms > a.began_ms) ? b : a), begun[0])
  const beside = begun.filter((moment) => moment !== latest && ends(moment) >= latest.began_ms).sort((a, b) => b.began_ms - a.began_ms)[0]
  const shown = refused ? [] : [beside, latest].filter(Boolean).sort((a, b) => a.began_ms - b.began_ms)
  const lines = refused ? [["", refused]] : !latest ? [["", t(snapshot.room?.is_demo ? "live.ready_demo" : "live.ready")]] : shown.map((moment) => [moment.key.toUpperCase() || moment.name, `${moment.line} ${STATE_SIGNS[moment.state]}`])
  text("board-line", refused || (latest ? `${latest.line} ${STATE_SIGNS[latest.state]}` : ""))
  const words = JSON.stringify(lines)
  if ($("told").dataset.words !== words) {
    $("told").dataset.words = words
    $("told").replaceChildren(...lines.map(([key, line]) => element("p", "", ...(key ? [element("kbd", "", key), " "] : []), line)))
  }
  shown.forEach((moment, at) => ($("told").children[at].dataset.elapsed = elapsed(moment)))
}

// The style sheet draws it, so that a screen reader does not announce each second.
function elapsed({ state, began_ms }) {
  const ms = snapshot.at_ms - began_ms
  return state === "running" && began_ms && ms >= ELAPSED_FROM_MS ? ` ${countdown(ms)}` : ""
}

const lastRefusal = () => (performance.now() < refusal.atMs + REFUSAL_MS ? refusal.line : "")

function resettable(moment) {
  if (!moment) return
  $("reset").setAttribute("aria-disabled", String(Boolean(moment.refused)))
  const usual = moment.refused ? t("live.not_now", { why: moment.refused }) : t("live.reset_text")
  text("reset-says", lastRefusal() || (moment.state === "ready" ? usual : moment.line))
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
  text("ledger-age", proof.at_ms ? t("live.ledger_read", { ago: ago(nowMs - proof.at_ms) }) : "")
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
  text("stay-says", atMs ? t("live.hosts_expire", { time: left }) : snapshot.commands?.delete ? t("live.hosts_stay", snapshot.commands) : "")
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

// -- playback of a recording, whose format is described in primetime/shows/stage/recording.py

function play(changes) {
  if (!changes.length) return refuse(t("live.empty_recording"))
  const wholes = []
  let whole = {}
  for (const change of changes) {
    whole = { ...whole, ...change }
    const refused = whole.moments.map((moment) => ({ ...moment, refused: t("live.recording_refusal") }))
    wholes.push({ ...missingState(whole), ...whole, moments: refused, next: null, vote_at: "" })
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

// Recordings up to version 0.11.0 lack these fields.
const missingState = ({ room, poll }) => ({
  screen: ["closed", "final"].includes(room?.state) ? "poll" : "main",
  has_room_in_panel: Boolean(room && (room.is_demo || !poll || room.state !== "unopened")),
})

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

// Runs `request` after those of earlier keys, so that a fault cannot overtake its burst.
function inTurn(request) {
  if (recording) return refuse(t("live.is_recording"))
  requests = requests.then(request).catch(() => refuse(t("live.no_server")))
}

async function post(path) {
  const answer = await ask(path, "POST")
  if (answer.ok) refusal.line = ""
  else refuse(answer.status === 409 ? (await answer.json()).refused : await answer.text())
}

const begin = (id) => inTurn(() => post(`/moments/${id}`))
const leavePoll = () => inTurn(() => post("/screen?main"))

function closePanels() {
  for (const panel of [$("drawer"), $("node")]) panel.close()
}

function beginByKey(key) {
  const find = () => snapshot?.moments.find((each) => each.key === key)
  if (snapshot ? !find() : key.length > 1) return // not a key of this page
  closePanels()
  inTurn(() => find() && post(`/moments/${find().id}`))
}

function refuse(line) {
  refusal = { line, atMs: performance.now() }
  if (snapshot) moments(snapshot.moments)
}

// The answer is another button, below the one that asks, so no double click and no held key can give it.
function askForReset() {
  if ($("reset").getAttribute("aria-disabled") === "true") return
  $("reset-question").hidden = false
}

function reset() {
  $("reset-question").hidden = true
  $("reset").focus()
  begin("reset")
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
  if (found.trouble) body.push(element("p", "", cause(found.trouble, "map.unreachable")))
  if (found.groups) body.push(element("p", "soft", found.groups.join(" · ")))
  const verified = found.verified
  if (!isHidden(snapshot, "verify")) section(t("live.checks"), ...(verified == null ? [element("p", "", t("live.checks_not_run"))] : verified.length ? verified.map((check) => element("p", "", `✕ ${check}`)) : [element("p", "", t("live.checks_passed", { ago: ago(Date.now() + skewMs - found.verified_ms) }))]))
  if (found.services) section(t("live.services"), list(found.services.map(([unit, state]) => [unit, SERVICE_STATES.includes(state) ? t(`live.service_${state}`) : cause(state, "live.service_dead")])))
  if (found.shipper?.sinks) section("Shipper", list(Object.entries(found.shipper.sinks).flatMap(([sink, said]) => [[t("live.sink_waiting", { sink }), number.format(said.lag_events ?? 0)], [t("live.sink_shipped", { sink }), number.format(said.events ?? 0)], ...(said.last_error ? [[t("live.sink_error", { sink }), said.last_error]] : [])])))
  if (found.figures) section(t(found.is_local ? "live.machine" : "live.host"), list(found.figures))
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
  for (const dialog of [...document.querySelectorAll("dialog:modal")].sort((a, b) => hasFocus(a) - hasFocus(b))) {
    dialog.close()
    dialog.showModal()
  }
}

const KEYS = {
  d: () => ($("drawer").open ? $("drawer").close() : $("drawer").showModal()),
  f: () => toggleFullScreen().catch(() => {}), // an iPhone has none
  s: () => inTurn(() => post("/script")),
  w: () => inTurn(save),
  " ": () => recording && pause(recording.playing),
  q: () => {
    closePanels()
    inTurn(() => post("/screen"))
  },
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
  if (key === "escape" && $("code").open && !document.querySelector("dialog[open]:not(#code)")) {
    event.preventDefault() // the server closes it
    leavePoll()
  }
  beginByKey(key)
})
for (const change of ["fullscreenchange", "webkitfullscreenchange"]) document.addEventListener(change, raiseDialogs)
addEventListener("resize", () => {
  if (snapshot) showPolls(snapshot) // first, because WebKit keeps the old widths of unchanged texts
  fitTexts()
})
$("open-drawer").addEventListener("click", KEYS.d)
$("end").addEventListener("click", () => begin("close"))
$("scan").addEventListener("click", KEYS.q)
$("turn").addEventListener("click", KEYS.s)
$("reset").addEventListener("click", askForReset)
$("reset-yes").addEventListener("click", reset)
$("drawer").addEventListener("close", () => ($("reset-question").hidden = true))
$("stay").addEventListener("click", () => inTurn(() => post("/expiry")))
$("leave-poll").addEventListener("click", leavePoll)
$("code").addEventListener("cancel", leavePoll) // a phone's back button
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
