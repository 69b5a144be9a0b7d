// Asks for the state, and sends what a person has confirmed. It never repeats an order, and never answers a question.

import { draw, titleOf } from "./draw.js"
import { byId, t, text } from "./texts.js"

const EVERY_MS = 500
const HURRIED_MS = 50 // right after an order, so that its effect appears at once
const HURRY_FOR_MS = 1500
const TIMEOUT_MS = 5000
const SETTLE_MS = 700 // a dialog takes no yes so soon, or a double click could give it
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

async function follow() {
  pause = null
  let problem = ""
  try {
    const response = await request("/state")
    if (response.status === 401) {
      state = null
      problem = t("desk.no_link")
    } else {
      state = await response.json()
    }
  } catch {
    problem = t("desk.no_desk")
  }
  const usualMs = state ? EVERY_MS : 4 * EVERY_MS
  pause = setTimeout(follow, performance.now() < hurriedUntil ? HURRIED_MS : usualMs)
  isCurrent = !problem
  text("contact", problem)
  redraw()
}

function hurry() {
  hurriedUntil = performance.now() + HURRY_FOR_MS
  if (pause === null) return
  clearTimeout(pause)
  pause = setTimeout(follow, HURRIED_MS)
}

function redraw() {
  byId("desk").hidden = !state
  for (const [name, note] of notes) if (note.at !== stepOf(pollNamed(name))) notes.delete(name)
  if (state) draw(state, notes, isCurrent)
  else text("who", "")
  const shown = wish && pollNamed(wish.poll)
  const isStillDue = shown && shown.round === wish.round && shown.actions.includes(wish.action)
  if (!isStillDue) byId("confirm").close()
  showQuestion(state?.questions[0])
}

// A note lasts until its poll moves on.
const stepOf = (poll) => poll && `${poll.round} ${poll.state}`

function note(poll, words, { isBad = true, detail = "" } = {}) {
  if (words) notes.set(poll.name, { at: stepOf(poll), text: words, isBad, detail })
  else notes.delete(poll.name)
  redraw()
}

function open(dialog) {
  const yes = byId(`${dialog}-yes`)
  yes.disabled = true
  clearTimeout(yes.timer)
  yes.timer = setTimeout(() => (yes.disabled = false), SETTLE_MS)
  if (!byId(dialog).open) byId(dialog).showModal()
}

function confirm(poll, action) {
  wish = { action, poll: poll.name, round: poll.round }
  if (action === "rehearse") return give()
  const kind = poll.is_rehearsal && action === "result" ? "_rehearsal" : !state.has_begun && action === "open" ? "_early" : ""
  text("confirm-title", titleOf(poll))
  text("confirm-text", t(`desk.confirm_${action}${kind}`))
  text("confirm-yes", t(`desk.${action}`))
  byId("grace-row").hidden = action !== "close"
  open("confirm")
}

function send() {
  if (!byId("confirm").open) return
  byId("confirm").close()
  give()
}

async function give() {
  const poll = pollNamed(wish.poll)
  const grace = wish.action === "close" ? { grace_s: Number(byId("grace").value) } : {}
  const sent = post("/orders", { ...wish, ...grace })
  hurry()
  note(poll, "")
  try {
    const response = await sent
    if (!response.ok) note(poll, t("desk.order_failed"), { detail: await response.text() })
  } catch {
    note(poll, t("desk.no_answer"))
  }
}

function showQuestion(question) {
  if (!question) return byId("question").close()
  if (question.id === asked) return
  asked = question.id
  text("question-poll", titleOf(pollNamed(question.poll) ?? { name: question.poll }))
  text("question-text", question.text)
  open("question")
}

function answer(yes) {
  byId("question").close()
  post("/answers", { question: asked, yes }).catch(() => (asked = null)) // it appears again if the answer was lost
  hurry()
}

async function download(poll, file) {
  note(poll, t("desk.preparing"), { isBad: false })
  try {
    const response = await request(`/${file}?${new URLSearchParams({ poll: poll.name, round: poll.round })}`, { signal: null })
    if (!response.ok) return note(poll, t("desk.no_file"), { detail: await response.text() })
    const href = URL.createObjectURL(await response.blob())
    Object.assign(document.createElement("a"), { href, download: `${state.show}-${poll.name}-${poll.round}-${file}` }).click()
    setTimeout(() => URL.revokeObjectURL(href), 60_000)
    note(poll, "")
  } catch {
    note(poll, t("desk.no_file"))
  }
}

byId("polls").addEventListener("click", ({ target }) => {
  const poll = pollNamed(target.closest(".poll")?.dataset.poll)
  if (target.dataset.action) confirm(poll, target.dataset.action)
  if (target.dataset.file) download(poll, target.dataset.file)
})
byId("confirm-yes").addEventListener("click", send)
byId("confirm-no").addEventListener("click", () => byId("confirm").close())
byId("question-yes").addEventListener("click", () => answer(true))
byId("question-no").addEventListener("click", () => answer(false))
byId("question").addEventListener("cancel", () => answer(false))
addEventListener("hashchange", () => location.reload())
follow()
