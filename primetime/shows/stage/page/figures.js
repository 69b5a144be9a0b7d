// The figures of the live page: the large number, and the evidence below the map.

import { ago, byId, cause, number, t, text } from "/texts.js"

const MILLION = 1_000_000
const PERCENT = new Intl.NumberFormat(t("language.locale"), { style: "percent", maximumSignificantDigits: 2 })
const OWN_TRAFFIC_MS = 8000 // after an action, its events are still among those of the last five seconds
const STEP_TO_MS = 240
const still = matchMedia("(prefers-reduced-motion: reduce)")

export const isRunning = ({ moments }, ...ids) => moments.some(({ id, state }) => ids.includes(id) && state === "running")

export function showFigures(now) {
  const isVote = showsVote(now)
  const burst = burstOnScreen(now)
  document.body.classList.toggle("voting", Boolean(now.room?.is_demo) && !now.clients && !now.audience)
  document.body.classList.toggle("tally", isVote)
  document.body.classList.toggle("million", Math.max(now.goal, now.room?.total ?? 0) >= MILLION)
  const figure = isVote ? voteHeadline(now, burst) : rateHeadline(now)
  isUnknown = isVote && Boolean(now.room.has_gap)
  moveNumber(figure, !isVote)
  drawGoal(now, figure, isVote)
  drawBurst(now, burst)
  drawVerdict(now)
  drawLedger(now.proof)
}

// On a demo, the large number is the poll's count, unless a command sends a burst from outside the page.
function showsVote(now) {
  const isRecent = ({ state, since_ms }) => state === "running" || now.at_ms < since_ms + OWN_TRAFFIC_MS
  const isForeign = now.counter.last >= now.goal / 10 && !now.moments.some(isRecent)
  return Boolean(now.room?.is_demo) && !isForeign
}

// A demo's burst belongs to one round of its poll.
function burstOnScreen({ last_burst, room }) {
  return room?.is_demo && last_burst?.opened_ms !== room.opened_ms ? null : last_burst
}

const tenths = (seconds) => Math.round(10 * seconds) / 10

// Both headlines write the caption of the large number, and return that number.
function voteHeadline({ room }, burst) {
  const { total } = room
  text("hero-1", room.has_gap ? t("live.count_gap") : t("live.votes_counted", { count: total }))
  if (burst?.accepted && total >= burst.accepted) {
    const key = total === burst.accepted ? "live.burst_whole" : "live.burst_part"
    text("hero-2", t(key, { count: burst.accepted, seconds: tenths(burst.seconds) }))
  } else {
    text("hero-2", "")
  }
  return total
}

// After a burst its result stays.
function rateHeadline(now) {
  const { last, best, rate, burst } = now.counter
  const isQuiet = rate < now.goal / 1000
  const hasResult = isQuiet && burst && !now.room?.is_demo && !isRunning(now, "burst")
  if (hasResult) {
    const [accepted, seconds] = burst
    text("hero-1", t("live.burst_line_1"))
    text("hero-2", t("live.burst_line_2", { seconds: tenths(seconds) }))
    return accepted
  }
  const isPast = isQuiet && best >= now.goal / 10 && last < best
  text("hero-1", t("live.hero_line_1"))
  text("hero-2", t(isPast ? "live.best_line_2" : "live.hero_line_2"))
  return isPast ? best : last
}

// A rate moves to its next value within one tick. A count jumps, so that it always equals the poll's.
let shown = 0
let isUnknown = false
let goingFrom = 0
let goingTo = 0
let goingSince = 0

function moveNumber(value, isSmooth) {
  goingFrom = isSmooth && !still.matches ? shown : value
  goingTo = value
  goingSince = performance.now()
  step(goingSince)
}

function step(nowMs) {
  const part = Math.min(1, Math.max(0, (nowMs - goingSince) / STEP_TO_MS))
  shown = Math.round(goingFrom + (goingTo - goingFrom) * part)
  text("last", isUnknown ? "?" : number.format(shown))
  if (shown !== goingTo) requestAnimationFrame(step)
}

function drawGoal(now, figure, isVote) {
  const { goal, counter } = now
  const percent = (updates) => Math.min(100, (100 * updates) / goal)
  text("goal", t(isVote ? "live.goal_phones" : "live.goal", { count: goal }))
  text("scale", goal === MILLION ? t("live.full_scale") : t("live.scale", { share: PERCENT.format(goal / MILLION) }))
  text("since", rateText(counter))
  byId("fill").style.width = `${percent(figure)}%`
  byId("fill").parentElement.setAttribute("aria-valuenow", percent(figure).toFixed(0))
  document.body.classList.toggle("reached", figure >= goal)

  const best = counter.best ?? 0 // missing in recordings of earlier versions
  const hasBest = !isVote && best >= goal / 10
  text("best", hasBest ? t("live.best", { count: best }) : "")
  byId("best-mark").hidden = !hasBest
  byId("best-mark").style.left = `max(0px, ${percent(best)}% - 3px)`
}

// The collectors' own total is not shown, since a killed one takes its last counts with it.
function rateText({ counted, rate, total, behind_s }) {
  const behind = behind_s ? ` · ${ago(1000 * behind_s)}` : ""
  if (counted === "accepted") return t("live.rate", { count: rate }) + behind
  if (counted === "no metrics from any collector") return t("live.no_counts")
  const source = counted === "counted in Redis" ? t("live.counted_in_redis") : cause(counted, "live.no_counts")
  return t("live.counted_since", { count: total, source }) + behind
}

function drawBurst(now, burst) {
  const isDemo = now.room?.is_demo
  const unknown = burst && isRunning(now, "burst") ? "…" : "–"
  const write = (id, value) => text(id, typeof value === "number" ? number.format(value) : unknown)
  text("burst-sent-label", t(isDemo ? "live.burst_phones" : "live.burst_updates"))
  text("burst-stored-label", t(isDemo ? "live.burst_votes_stored" : "live.burst_stored"))
  write("burst-sent", burst?.sent)
  write("burst-stored", burst?.stored)
  write("burst-repeats", burst?.repeats)
  text("waiting", hasSilentCollector(now) ? "?" : number.format(now.proof.waiting))
}

// Its disk may have accepted events that no other figure includes.
function hasSilentCollector({ nodes, queues }) {
  return queues.some((queue) => queue.silent) || nodes.some((node) => node.kind === "shipper" && node.state !== "up")
}

function drawVerdict(now) {
  const { proof } = now
  const isRead = proof.at_ms > 0
  const isWrong = proof.missing > 0 || proof.problems.length > 0
  const doubt = proof.trouble || proof.doubts?.[0] || "" // recordings of earlier versions have no doubts
  const open = whyUnknown(now, doubt)
  const isCounted = proof.missing > 0 || !(open || isWrong)
  text("missing", isRead && isCounted ? number.format(proof.missing) : "?")
  document.querySelector(".proof").classList.toggle("wrong", isWrong)
  if (!isRead) text("mark", "")
  else if (isWrong) text("mark", `✕ ${proof.problems[0] ?? t("live.not_stored")}`)
  else text("mark", open || t("live.nothing_missing"))
  byId("mark").title = proof.problems[0] ?? doubt
}

// The reason why the page cannot say that nothing is missing; empty if it can.
function whyUnknown(now, doubt) {
  const { proof } = now
  if (hasSilentCollector(now)) return t("live.collector_silent")
  if (doubt) return t("live.not_proved")
  if (proof.comparing) return t("live.comparing")
  if (isRunning(now, "burst", "vote") || proof.waiting) return t("live.not_known_yet")
  return proof.checked_ms > 0 && !proof.uncompared ? "" : t("live.not_compared")
}

// The totals in the presenter's panel.
function drawLedger(proof) {
  for (const name of ["sent", "stored", "duplicates", "dead"]) text(name, proof.at_ms > 0 ? number.format(proof[name]) : "–")
}
