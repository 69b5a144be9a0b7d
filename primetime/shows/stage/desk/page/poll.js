// Draws one poll from poll_view.py: large if it is on air, and else as a row of the list.

import { length, moment, timer } from "./clock.js"
import { button, element, fill, fit } from "./dom.js"
import { number, t } from "./texts.js"

const AUTHENTICATION = { true: "authenticated", false: "not_authenticated", null: "authentication_unknown" }
const RECORDED = ["final", "rehearsed"]
const FEW = 6 // more choices get two columns, and bars in proportion to the leader's
const ROOMY = 20 // up to so many choices, a long label may take two lines
const LATE_S = 10 // as in core/vote_verdicts.py
const percent = new Intl.NumberFormat(t("language.locale"), { style: "percent", minimumFractionDigits: 1 })

export const titleOf = (poll) => poll.question || poll.name

export function drawOnAir(card, poll, context) {
  const part = prepare(card, poll, () => [
    element("div", "body", ...parts("heading", "outcome", "notice", "counts")),
    element("div", "side", ...parts("time", "figures", "order", "actions")),
    element("div", "foot", ...parts("marks", "extras"), more()),
  ])
  drawParts(part, poll, context)
  const next = poll.state === "final" && context.mayRun ? context.next : null
  drawActions(part, poll, context, next)
  part("counts").style.setProperty("--rows", Math.ceil(poll.choices.length / (poll.choices.length > FEW ? 2 : 1)))
  fill(part("time"), [poll.state, poll.opened, poll.closed, poll.has_timer, poll.final_from_ms, poll.is_overdue], () => time(poll))
  fill(part("figures"), figures(poll, context.ageS), (all) => all.map(figure))
}

export function drawRow(card, poll, context) {
  const part = prepare(card, poll, () => [
    element("div", "line", ...parts("heading", "outcome", "time", "actions")),
    ...parts("notice", "order"),
    more(...parts("counts", "marks", "extras")),
  ])
  drawParts(part, poll, context)
  drawActions(part, poll, context, null)
  fill(part("time"), [poll.has_timer, poll.closed], () => (poll.has_timer ? time(poll) : []))
}

const parts = (...names) => names.map((name) => element("div", name))

function more(...first) {
  return element("details", "more", element("summary", "", t("desk.more")), element("div", "", ...first, ...parts("proof", "earlier")))
}

// Gives a new card its parts, and returns a function that finds them.
function prepare(card, poll, build) {
  if (!card.firstChild) {
    card.append(...build())
    card.querySelector(".order").setAttribute("aria-live", "polite")
  }
  Object.assign(card.dataset, { poll: poll.name, state: poll.state })
  card.classList.toggle("rehearsal", poll.is_rehearsal)
  return (name) => card.querySelector(`.${name}`)
}

function drawParts(part, poll, { note, mayRun, isCurrent }) {
  fill(part("heading"), [poll.state, poll.round, poll.question, poll.is_rehearsal], () => heading(poll))
  fill(part("outcome"), [poll.state, poll.outcome, poll.outcome && poll.total], () => outcome(poll))
  fill(part("notice"), notices(poll), (all) => all.map(([level, words]) => element("p", level, words)))
  fill(part("counts"), [poll.state, poll.choices], () => [counts(poll)])
  fill(part("order"), [poll.order, note], () => order(poll.order, note))
  fill(part("marks"), [poll.state, poll.opened, poll.closed, poll.has_timer], () => marks(poll))
  fill(part("proof"), poll.result, (result) => (result ? proof(result) : []))
  fill(part("earlier"), [poll.earlier, mayRun, isCurrent], () => poll.earlier.map((each) => earlierRound(each, mayRun, isCurrent)))
  part("more").hidden = !part("more").contains(part("counts")) && !poll.result && !poll.earlier.length
}

// A new round is rarely meant, so it never takes the place of the usual next step.
function drawActions(part, poll, { mayRun, isCurrent }, next) {
  const running = poll.order?.state === "running" ? poll.order.action : null
  const make = (action, className) => button({ action }, t(`desk.${action}`), isCurrent && action !== running, className)
  const isRare = (action) => action === "again" || (action === "open" && !["unopened", "rehearsed"].includes(poll.state))
  const usual = poll.actions.filter((action) => !isRare(action))
  const rare = poll.actions.filter(isRare)
  fill(part("actions"), [usual, running, isCurrent, next && titleOf(next)], () => [
    ...usual.map((action, place) => make(action, place || action === "undo" ? "" : "main")),
    next && nextButton(next, isCurrent),
  ])
  fill(part("extras"), [rare, running, isCurrent, mayRun, poll.round, Boolean(poll.result)], () => [
    ...(mayRun ? files(poll, isCurrent) : []),
    ...rare.map((action) => make(action)),
  ])
}

function nextButton(next, isCurrent) {
  const made = button({ next: next.name }, t("desk.open_next"), isCurrent, "main")
  made.append(element("small", "", titleOf(next)))
  return made
}

function files({ result, round }, isCurrent) {
  if (!result) return []
  return [button({ file: "votes.csv", round }, t("desk.table"), isCurrent), button({ file: "proof.zip", round }, t("desk.notary"), isCurrent)]
}

function heading(poll) {
  const names = [poll.question && t("desk.named", { name: poll.name }), poll.round > 1 && t("notary.round", { number: poll.round })]
  const labels = [
    element("b", "state", t(`desk.is_${poll.state}`)),
    poll.is_rehearsal && element("b", "banner", t("poll.rehearsal")),
    element("span", "soft", names.filter(Boolean).join(" · ")),
  ]
  return [element("p", "labels", ...labels), fit(element("h2", ""), titleOf(poll))]
}

// Only a recorded result has a winner. A preview has a leader.
function outcome({ outcome, state, total }) {
  if (!outcome) return []
  const { leaders, votes, margin } = outcome
  if (!leaders.length) return [element("p", "winner", t("notary.no_vote"))]
  const isTie = leaders.length > 1
  const names = leaders.length > 3 ? number.format(leaders.length) : leaders.join(" · ")
  const key = leaders.length > 3 ? "desk.tie_of_many" : isTie ? "desk.tie" : RECORDED.includes(state) ? "desk.wins" : "desk.leads"
  const detail = isTie ? t("desk.tie_votes", { votes, total }) : t("desk.margin", { count: margin, votes, total })
  return [fit(element("p", "winner"), t(key, { names })), element("p", "margin", detail)]
}

// Pairs of a level and a sentence. They say whether the result may be announced, and why not.
function notices(poll) {
  const { state, result } = poll
  const lines = []
  if (poll.is_rehearsal) lines.push(["caution", t("desk.rehearsal")])
  if (state === "held") lines.push(["stop", `${t("desk.do_not_announce")} ${t(`desk.held_${poll.cause}`)}`])
  else if (poll.is_overdue) lines.push(["stop", `${t("desk.do_not_announce")} ${t("desk.overdue")}`])
  else if (result && !result.is_proved) lines.push(["stop", `${t("desk.do_not_announce")} ${t("notary.incomplete")}`])
  else if (state === "final") lines.push(["good", t("poll.complete")])
  else if (["closed", "counting", "previewed"].includes(state) && !poll.is_rehearsal) lines.push(["caution", t(`desk.not_yet_${state}`)])
  if (poll.is_from_before) lines.push(["caution", t("desk.from_before")])
  if (result?.doubts_could_decide) lines.push(["caution", t("notary.doubts_accepted")])
  for (const [host, ms] of Object.entries(result?.clocks ?? {})) {
    lines.push(["caution", t("desk.clock", { host, seconds: Math.round(Math.abs(ms) / 100) / 10 })])
  }
  if (state === "unopened" && poll.total) lines.push(["caution", t("desk.early", { count: poll.total })])
  if (state !== "unopened" && poll.total === null) lines.push(["caution", t(poll.gap ? `desk.gap_${poll.gap}` : "desk.no_live_count")])
  return lines
}

// Choices with equal votes share a rank, and keep their declared order.
function counts({ state, choices, total, outcome }) {
  const isShown = total !== null && state !== "unopened"
  const ranked = isShown ? choices.toSorted((one, other) => other.votes - one.votes) : choices
  const rows = ranked.map(({ label, votes }) => {
    const rank = isShown && votes ? 1 + ranked.findIndex((choice) => choice.votes === votes) : 0
    const share = isShown && total ? votes / total : 0
    const row = element(
      "li",
      rank === 1 ? "choice first" : "choice",
      element("span", "rank", rank && String(rank)),
      element("span", "label", fit(element("span", ""), label)),
      element("b", "votes", isShown && number.format(votes)),
      element("span", "share", isShown && percent.format(share)),
    )
    row.style.setProperty("--share", `${100 * (choices.length > FEW && rank ? votes / ranked[0].votes : share)}%`)
    return row
  })
  const list = element("ol", choices.length > FEW ? "many" : "few", ...rows)
  list.style.setProperty("--half", Math.ceil(choices.length / 2))
  list.classList.toggle("roomy", choices.length <= ROOMY)
  list.classList.toggle("decided", Boolean(outcome))
  return list
}

function time(poll) {
  const { state, opened, closed } = poll
  const large = (label, value) => [element("p", "caption", t(label)), value]
  if (poll.has_timer) return large("desk.closes_in", timer("large", { until: closed.at_ms }))
  if (state === "open") return large("desk.open_for", timer("large", { since: opened.at_ms }))
  if (state === "unopened") return opened ? large("desk.opens_in", timer("large", { until: opened.at_ms })) : []
  if (["counting", "previewed"].includes(state) && !poll.is_overdue) return large("desk.undo_for", timer("large", { until: poll.final_from_ms }))
  return opened ? large("desk.was_open_for", element("span", "large past", length(Math.round((closed.at_ms - opened.at_ms) / 1000)))) : []
}

function figures(poll, ageS) {
  const { state, total, rate } = poll
  if (state === "unopened") return []
  const isLive = ["open", "closing", "closed", "counting"].includes(state)
  const all = [{ name: "total", label: isLive ? "desk.live_count" : "desk.counted", value: total === null ? "–" : number.format(total) }]
  if (["open", "closing"].includes(state)) {
    all.push({ name: "rate", label: "desk.rate", value: rate === null ? "–" : number.format(rate < 10 ? Math.round(10 * rate) / 10 : Math.round(rate)) })
  }
  if (isLive) {
    const isKnown = ageS !== null && total !== null
    const value = !isKnown ? "–" : ageS < 1 ? "< 1 s" : ageS < 100 ? `${Math.round(ageS)} s` : length(Math.round(ageS))
    all.push({ name: isKnown && ageS > LATE_S ? "age bad" : "age", label: "desk.age", value })
  }
  if (poll.has_timer && poll.opened) all.push({ name: "since", label: "desk.open_for", since: poll.opened.at_ms })
  return all
}

function figure({ name, label, value, since }) {
  return element("p", `figure ${name}`, element("span", "soft", t(label)), element("b", "", since ? timer("", { since }) : value))
}

function order(given, note) {
  const lines = [note && element("p", note.isBad ? "stop" : "", note.text)]
  if (given?.state === "running") lines.push(element("p", "soft", t("desk.order_running")))
  if (given?.state === "declined") lines.push(element("p", "caution", t("desk.order_declined")))
  if (given?.state === "failed") lines.push(element("p", "stop", t(`desk.failed_${given.cause}`)))
  return lines
}

// `by` also names the operator's account, which only the history needs.
function marks(poll) {
  const labels = {
    opened: poll.state === "unopened" ? "desk.opens" : "notary.opened",
    closed: ["unopened", "open", "closing"].includes(poll.state) ? "desk.closes" : "notary.closed",
  }
  const line = (kind) => `${t(labels[kind])} ${moment(poll[kind].at_ms)} · ${poll[kind].by.replace(/ via \S+$/, "")}`
  return ["opened", "closed"].map((kind) => poll[kind] && element("p", "soft", line(kind)))
}

function proof(result) {
  const uncounted = Object.entries(result.uncounted).map(([kind, count]) => element("p", "", `${t(`notary.${kind}`)}: ${number.format(count)}`))
  return [
    element("h3", "caption", t("desk.proof")),
    element("p", "", t(`notary.${AUTHENTICATION[result.is_authenticated]}`)),
    result.has_doubts && !result.doubts_could_decide && element("p", "", t("notary.doubts_harmless")),
    uncounted.length && element("b", "", t("notary.uncounted")),
    ...uncounted,
    element("p", "", t("notary.digest")),
    element("code", "", result.ballots_sha256),
  ]
}

function earlierRound(poll, mayRun, isCurrent) {
  const title = [t("notary.round", { number: poll.round }), poll.is_rehearsal && t("poll.rehearsal"), t(`desk.is_${poll.state}`)]
  const warnings = notices(poll).filter(([level]) => level === "stop")
  const made = element(
    "section",
    "round",
    element("h3", "caption", title.filter(Boolean).join(" · ")),
    ...outcome(poll),
    ...warnings.map(([level, words]) => element("p", level, words)),
    poll.result && counts(poll),
    ...marks(poll),
    mayRun && poll.result && element("div", "buttons", ...files(poll, isCurrent)),
  )
  made.dataset.round = poll.round
  return made
}
