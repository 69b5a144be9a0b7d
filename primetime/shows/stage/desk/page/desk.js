// Asks for the state, and sends what a person has confirmed. It never repeats an order, and never answers a question.

import { now, setClock } from "./clock.js"
import { chosenOptions, openConfirmation, openQuestion } from "./dialogs.js"
import { draw, drawContact } from "./draw.js"
import { byId, t } from "./texts.js"

const EVERY_MS = 500
const HURRIED_MS = 50 // right after an order or a closing, so that its effect appears at once
const HURRY_FOR_MS = 3000
const TIMEOUT_MS = 5000
const headers = { authorization: `Bearer ${encodeURIComponent(location.hash.slice(1))}` }
const notes = new Map()
let state = null
let isCurrent = false
let wish = null // of the dialog that confirms it
let asked = null // the id of the last question
let hurriedUntil = 0
let pause = null // the timer of the next request, unless one is under way

const request = (path, options) => fetch(path, { headers, signal: AbortSignal.timeout(TIMEOUT_MS), ...options })
const post = (path, body) => request(path, { method: "POST", body: JSON.stringify(body) })
const pollNamed = (name) => state?.polls?.find((poll) => poll.name === name)
const closingOf = (poll) => poll.closed?.at_ms ?? 0

async function follow() {
  pause = null
  let problem = ""
  let renewal = ""
  try {
    const response = await request("/state")
    if (response.status === 401) {
      state = null
      renewal = decodeURIComponent(response.headers.get("primetime-renewal") ?? "")
      problem = t(renewal ? "desk.link_ended" : "desk.no_link")
    } else {
      state = await response.json()
      setClock(state)
    }
  } catch {
    problem = t("desk.no_desk")
  }
  const usualMs = state ? EVERY_MS : 4 * EVERY_MS
  pause = setTimeout(follow, isHurried() ? HURRIED_MS : usualMs)
  isCurrent = !problem
  drawContact(problem, renewal)
  redraw()
}

function isHurried() {
  const isAtClosing = (poll) => now() > closingOf(poll) - EVERY_MS && now() < closingOf(poll) + HURRY_FOR_MS
  return performance.now() < hurriedUntil || state?.polls?.some(isAtClosing)
}

function hurry() {
  hurriedUntil = performance.now() + HURRY_FOR_MS
  if (pause === null) return
  clearTimeout(pause)
  pause = setTimeout(follow, HURRIED_MS)
}

function redraw() {
  for (const [name, note] of notes) if (note.at !== stepOf(pollNamed(name))) notes.delete(name)
  draw(state, notes, isCurrent)
  const shown = wish && pollNamed(wish.poll)
  const isSame = shown && shown.round === wish.round && closingOf(shown) === wish.closed_ms
  if (!(isSame && shown.actions.includes(wish.action))) byId("confirm").close()
  showQuestion(state?.questions[0])
}

// A note lasts until its poll moves on.
const stepOf = (poll) => poll && `${poll.round} ${poll.state} ${closingOf(poll)}`

function note(poll, words, isBad = true) {
  if (words) notes.set(poll.name, { at: stepOf(poll), text: words, isBad })
  else notes.delete(poll.name)
  redraw()
}

function confirm(poll, action) {
  wish = { action, poll: poll.name, round: poll.round, closed_ms: closingOf(poll) }
  if (action === "rehearse") give()
  else openConfirmation(poll, action, state.has_begun)
}

function send() {
  if (!byId("confirm").open) return
  byId("confirm").close()
  give()
}

async function give() {
  const poll = pollNamed(wish.poll)
  const sent = post("/orders", { ...wish, ...chosenOptions(wish.action) })
  hurry()
  note(poll, "")
  try {
    if (!(await sent).ok) note(poll, t("desk.failed_other"))
  } catch {
    note(poll, t("desk.no_answer"))
  }
}

function showQuestion(question) {
  if (!question) return byId("question").close()
  if (question.id === asked) return
  asked = question.id
  openQuestion(question, pollNamed(question.poll) ?? { name: question.poll })
}

function answer(yes) {
  byId("question").close()
  post("/answers", { question: asked, yes }).catch(() => (asked = null)) // it appears again if the answer was lost
  hurry()
}

async function download(poll, { file, round }) {
  note(poll, t("desk.preparing"), false)
  try {
    const response = await request(`/${file}?${new URLSearchParams({ poll: poll.name, round })}`, { signal: null })
    if (!response.ok) return note(poll, t("desk.no_file"))
    const href = URL.createObjectURL(await response.blob())
    Object.assign(document.createElement("a"), { href, download: `${state.show}-${poll.name}-${round}-${file}` }).click()
    setTimeout(() => URL.revokeObjectURL(href), 60_000)
    note(poll, "")
  } catch {
    note(poll, t("desk.no_file"))
  }
}

document.addEventListener("click", ({ target }) => {
  const data = target.closest("button")?.dataset ?? {}
  const poll = pollNamed(data.next ?? target.closest(".poll")?.dataset.poll)
  if (data.action || data.next) confirm(poll, data.action ?? "open")
  if (data.file) download(poll, data)
})
byId("confirm-yes").addEventListener("click", send)
byId("confirm-no").addEventListener("click", () => byId("confirm").close())
byId("question-yes").addEventListener("click", () => answer(true))
byId("question-no").addEventListener("click", () => answer(false))
byId("question").addEventListener("cancel", () => answer(false))
addEventListener("hashchange", () => location.reload())
follow()
