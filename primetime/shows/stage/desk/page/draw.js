// Draws the state from view.py. A part is only replaced if it has changed, so that no button moves away under a finger.

import { byId, number, t, text } from "./texts.js"

const PARTS = ["heading", "actions", "order", "counts", "result", "proof", "marks", "files"]
const AUTHENTICATION = { true: "authenticated", false: "not_authenticated", null: "authentication_unknown" }
const percent = new Intl.NumberFormat(t("language.locale"), { style: "percent", minimumFractionDigits: 1 })
const drawn = new WeakMap()
const cards = new Map()

export const titleOf = (poll) => poll.question || poll.name

// `notes` has this page's own line for a poll, by its name.
export function draw(state, notes, isCurrent) {
  const time = (ms, style) => new Intl.DateTimeFormat(t("language.dates"), { timeZone: state.zone ?? undefined, ...style }).format(ms)
  const until = time(state.ends_ms, { weekday: "short", hour: "2-digit", minute: "2-digit" })
  text("who", t(state.may_run ? "desk.producer" : "desk.watcher", { show: state.show, person: state.person, until }))
  byId("desk").classList.toggle("outdated", !isCurrent)
  drawVerdict(isCurrent ? state.verdict : { state: "unknown", steps: [], alerts: [] }, state.problems)
  fill(byId("notes"), notesOf(state), (lines) => lines.map((line) => element("p", "", line)))
  const polls = state.polls ?? []
  for (const poll of polls) drawPoll(poll, { time, note: notes.get(poll.name), mayRun: state.may_run, isCurrent })
  for (const [name, card] of cards) card.hidden = !polls.some((poll) => poll.name === name)
}

function notesOf({ is_on_air, polls, are_polls_current, problems }) {
  const lines = is_on_air ? [] : [t("desk.off_air")]
  if (!are_polls_current) lines.push(t(polls || problems.length ? "desk.polls_unknown" : "desk.reading"))
  else if (problems.length) lines.push(t("desk.partly_read"))
  if (polls?.length === 0) lines.push(t("desk.no_polls"))
  return lines
}

function drawVerdict({ state, steps, alerts, problem }, problems) {
  byId("verdict").dataset.state = state
  text("answer", t(`desk.verdict_${state}`))
  const words = steps.map((step) => `${t(`desk.step_${step.name}`)}: ${t(`desk.state_${step.state}`)}`)
  if (alerts.length) words.push(t("desk.alerts", { count: alerts.length }))
  fill(byId("steps"), words, () => words.map((each) => element("span", "", each)))
  const evidence = [...steps.map((step) => `${step.name}: ${step.detail}`), ...alerts, problem, ...problems].filter(Boolean)
  fill(byId("evidence"), evidence, () => evidence.map((line) => element("p", "", line)))
}

function drawPoll(poll, { time, note, mayRun, isCurrent }) {
  const card = cardOf(poll.name)
  const part = (name) => card.querySelector(`.${name}`)
  const running = poll.order?.state === "running" ? poll.order.action : null
  card.dataset.state = poll.state
  card.classList.toggle("rehearsal", poll.is_rehearsal)
  fill(part("heading"), [poll.state, poll.round, poll.question, poll.is_rehearsal, poll.is_from_before], () => heading(poll))
  fill(part("actions"), [poll.actions, running, isCurrent], () =>
    poll.actions.map((action, index) => button({ action }, t(`desk.${action}`), isCurrent && action !== running, !index && action !== "again")),
  )
  fill(part("order"), [poll.order, note], () => order(poll.order, note))
  fill(part("counts"), [poll.state, poll.choices], () => counts(poll))
  fill(part("result"), poll.result, (result) => (result ? outcome(poll) : []))
  fill(part("proof"), poll.result, (result) => (result ? [proof(result)] : []))
  fill(part("marks"), [poll.state, poll.opened, poll.closed], () => marks(poll, time))
  fill(part("files"), [mayRun && Boolean(poll.result), isCurrent], ([hasFiles]) =>
    hasFiles ? [button({ file: "votes.csv" }, t("desk.table"), isCurrent), button({ file: "proof.zip" }, t("desk.notary"), isCurrent)] : [],
  )
}

function cardOf(name) {
  if (!cards.has(name)) {
    const card = element("section", "poll", ...PARTS.map((part) => element("div", part)))
    card.dataset.poll = name
    card.querySelectorAll(".actions, .files").forEach((row) => row.classList.add("buttons"))
    card.querySelector(".order").setAttribute("aria-live", "polite")
    cards.set(name, byId("polls").appendChild(card))
  }
  return cards.get(name)
}

function heading(poll) {
  const names = [poll.question && t("desk.named", { name: poll.name }), poll.round > 1 && t("notary.round", { number: poll.round })].filter(Boolean)
  const state = element("span", "state", t(`desk.is_${poll.state}`))
  const lines = [element("p", "", state, element("span", "soft", ...names.map((name) => ` · ${name}`))), element("h2", "", titleOf(poll))]
  if (poll.is_rehearsal) lines.unshift(element("p", "banner", t("desk.rehearsal")))
  if (poll.is_from_before) lines.push(element("p", "bad", t("desk.from_before")))
  return lines
}

function order(given, note) {
  const lines = note ? [element("p", note.isBad ? "bad" : "", note.text), english(note.detail)] : []
  if (given && given.state !== "done") {
    const key = given.state === "running" && given.action === "result" ? "counting" : given.state
    lines.push(element("p", given.state === "running" ? "" : "bad", t(`desk.order_${key}`)), english(given.detail))
  }
  if (given?.warnings.length) {
    lines.push(element("details", "", element("summary", "bad", t("desk.warnings")), element("div", "", ...given.warnings.map(english))))
  }
  return lines
}

function counts({ state, choices, total, gap }) {
  const isShown = total !== null && state !== "unopened"
  const rows = choices.map(({ label, votes }) => {
    const share = isShown && total ? votes / total : 0
    const figures = isShown ? `${number.format(votes)} · ${percent.format(share)}` : ""
    const row = element("p", "choice", element("span", "", label), element("b", "", figures))
    row.style.setProperty("--share", `${100 * share}%`)
    return row
  })
  if (state === "unopened") return total ? [...rows, element("p", "total bad", t("desk.early", { count: total }))] : rows
  const absence = gap ? `desk.gap_${gap}` : "desk.no_live_count"
  const sum = total === null ? t(absence) : t(["final", "rehearsed"].includes(state) ? "desk.counted" : "desk.live_count", { count: total })
  return [...rows, element("p", "total", sum)]
}

function outcome({ result, choices, total }) {
  const values = { names: result.leaders.join(" · "), votes: Math.max(...choices.map((choice) => choice.votes)), total }
  const winner = t(`notary.${["no_vote", "winner"][result.leaders.length] ?? "no_winner"}`, values)
  const lines = [element("p", "winner", winner), result.is_proved ? element("p", "good", t("poll.complete")) : element("p", "bad", t("notary.incomplete"))]
  if (result.doubts_could_decide) lines.push(element("p", "bad", t("notary.doubts_accepted")))
  for (const [host, ms] of Object.entries(result.clocks)) {
    lines.push(element("p", "bad", t("desk.clock", { host, seconds: Math.round(Math.abs(ms) / 100) / 10 })))
  }
  return lines
}

function proof(result) {
  const uncounted = Object.entries(result.uncounted).map(([kind, count]) => element("p", "", `${t(`notary.${kind}`)}: ${number.format(count)}`))
  const lines = [
    element("p", "", t(`notary.${AUTHENTICATION[result.is_authenticated]}`)),
    ...(uncounted.length ? [element("b", "", t("notary.uncounted")), ...uncounted] : []),
    element("b", "", t("notary.evidence")),
    ...result.compared.map(english),
    ...(result.doubts ? [element("p", "", t(result.doubts_could_decide ? "notary.doubts_accepted" : "notary.doubts_harmless")), english(result.doubts)] : []),
    element("p", "", t("notary.digest")),
    element("code", "", result.ballots_sha256),
  ]
  return element("details", "", element("summary", "", t("desk.proof")), element("div", "", ...lines))
}

function marks(poll, time) {
  const labels = {
    opened: t(poll.state === "unopened" ? "desk.opens" : "notary.opened"),
    closed: t(["closed", "final", "rehearsed"].includes(poll.state) ? "notary.closed" : "desk.closes"),
  }
  return ["opened", "closed"]
    .filter((kind) => poll[kind])
    .map((kind) => element("p", "soft", `${labels[kind]} ${time(poll[kind].at_ms, { timeStyle: "medium" })} · ${poll[kind].by}`))
}

function button(data, label, isEnabled, isMain = false) {
  const made = element("button", isMain ? "main" : "", label)
  Object.assign(made.dataset, data)
  made.disabled = !isEnabled
  return made
}

// The cluster's messages are not translated.
function english(message) {
  return Object.assign(element("p", "soft", message ?? ""), { lang: "en" })
}

function element(tag, className, ...children) {
  const made = Object.assign(document.createElement(tag), { className })
  made.append(...children)
  return made
}

function fill(place, data, build) {
  const key = JSON.stringify(data)
  if (drawn.get(place) !== key) place.replaceChildren(...build(data))
  drawn.set(place, key)
}
