// Draws the state from view.py: the verdict, the poll on air, and the others below it.

import { dayAndMinute, timer } from "./clock.js"
import { element, fill } from "./dom.js"
import { drawOnAir, drawRow } from "./poll.js"
import { byId, t, text } from "./texts.js"

const ALARMS = ["no", "partly", "late"]
const UNKNOWN = { state: "unknown", steps: {}, alerts: 0 }

export function drawContact(problem, renewal) {
  fill(byId("contact"), [problem, renewal], () => [problem && element("p", "", problem), renewal && element("code", "", renewal)])
}

// `notes` has this page's own line for a poll, by its name. Without a valid link, there is no `state`.
export function draw(state, notes, isCurrent) {
  const verdict = state && isCurrent ? state.verdict : UNKNOWN
  document.body.classList.toggle("outdated", !isCurrent || !state.are_polls_current)
  document.body.classList.toggle("alarm", ALARMS.includes(verdict.state))
  byId("verdict").hidden = !state
  drawVerdict(verdict)
  text("who", state ? who(state) : "")
  fill(byId("clock"), Boolean(state), (isShown) => [isShown && timer("")])
  fill(byId("renewal"), [state?.renewal, state?.ends_ms], ([command]) => (command ? renewal(state) : []))
  fill(byId("notes"), state ? notesOf(state) : [], (lines) => lines.map((line) => element("p", "", line)))
  byId("operator").hidden = !state?.details.length
  fill(byId("details"), state?.details ?? [], (lines) => lines.map((line) => element("p", "", line)))
  drawPolls(state, notes, isCurrent)
}

function who({ may_run, show, person, ends_ms }) {
  return t(may_run ? "desk.producer" : "desk.watcher", { show, person, until: dayAndMinute(ends_ms) })
}

function renewal(state) {
  const words = element("p", "", `${t("desk.link_ends")} `, timer("", { until: state.ends_ms }), `. ${t("desk.must_type")}`)
  return [words, element("code", "", state.renewal)]
}

function notesOf({ is_on_air, polls, are_polls_current, is_partly_read }) {
  const lines = is_on_air ? [] : [t("desk.off_air")]
  if (!are_polls_current) lines.push(t(polls || is_partly_read ? "desk.polls_unknown" : "desk.reading"))
  else if (is_partly_read) lines.push(t("desk.partly_read"))
  if (polls?.length === 0) lines.push(t("desk.no_polls"))
  return lines
}

function drawVerdict({ state, steps, alerts }) {
  byId("verdict").dataset.state = state
  text("answer", t(`desk.verdict_${state}`))
  const words = Object.entries(steps).map(([name, step]) => `${t(`desk.step_${name}`)}: ${t(`desk.state_${step}`)}`)
  if (alerts) words.push(t("desk.alerts", { count: alerts }))
  fill(byId("steps"), words, () => words.map((each) => element("span", "", each)))
}

function drawPolls(state, notes, isCurrent) {
  const polls = state?.polls ?? []
  const contextOf = (poll) => ({ note: notes.get(poll.name), mayRun: state.may_run, isCurrent })
  const current = polls.find((poll) => poll.name === state.current)
  fill(byId("current"), current?.name ?? null, (name) => [name !== null && element("article", "poll")])
  if (current) {
    const next = polls.find((poll) => poll.name === state.next)
    const ageS = isCurrent ? state.live_age_s : null
    drawOnAir(byId("current").firstChild, current, { ...contextOf(current), next, ageS })
  }
  const isOpen = (poll) => ["open", "closing"].includes(poll.state)
  const others = polls.filter((poll) => poll !== current).sort((one, other) => isOpen(other) - isOpen(one))
  byId("others").hidden = !others.length
  fill(byId("polls"), others.map((poll) => poll.name), (names) => names.map(() => element("article", "poll")))
  others.forEach((poll, place) => drawRow(byId("polls").children[place], poll, contextOf(poll)))
}
