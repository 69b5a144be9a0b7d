// Draws polls: one in the panel beside the map, and the room's on the whole screen.

import { isRunning } from "/figures.js"
import { element } from "/map.js"
import { byId, number, t, text } from "/texts.js"

const PANEL_LINES = 5
const COLUMN_LIMITS = [10, 24] // the most choices in one column of the whole screen, and in two

export const admitsPhones = ({ vote_at, commands }) => Boolean(vote_at) && !commands?.share

export function showPolls(now) {
  const { room, poll } = now // missing in recordings of earlier versions, like `polls`
  const isRoom = poll?.name === room?.poll && poll?.show === room?.show
  const own = room && { ...roomView(room, now), unverified: isRoom && poll.unverified, reach: reachOf(now) }
  const small = now.has_room_in_panel ? own : poll && liveView(poll, now)
  drawPanel(small)

  const screen = byId("code"), name = screen.dataset.clipPoll
  const large = name ? liveView(poll?.name === name ? poll : { name, choices: [] }, now, true) : (own ?? small)
  if (large) drawScreen(large, now)
  showScreen(screen, now.screen === "poll")
}

// In a recording, the poll's screen stays below the player. On the live page, it waits for an open panel to close.
function showScreen(screen, isShown) {
  const isRecorded = document.body.classList.contains("recorded")
  if (screen.open && (!isShown || screen.matches(":modal") === isRecorded)) screen.close()
  if (isShown && isRecorded) screen.open = true // show() would take the focus from the player
  else if (isShown && !document.querySelector("dialog[open]")) screen.showModal()
}

// In a demo's race, the length of the longest bar, which grows to 1 while the burst arrives.
function reachOf(now) {
  if (!now.room.is_demo) return undefined
  return isRunning(now, "burst") ? Math.min(1, now.room.total / now.goal) : 1
}

// A view has a title, a state, and rows of [label, votes]. Secret votes are null, and only their total is known.
// With `has_gap`, the live counts are wrong, so the total is unknown too.
function roomView({ poll, question, choices, votes, total, state, takes_votes, is_complete, rehearsal, has_gap }, now) {
  const title = (rehearsal ? `${t("poll.rehearsal")} · ` : "") + (question || pollName({ name: poll }, now))
  return { title, state: state === "unopened" && takes_votes === false ? "soon" : state, total, is_complete, has_gap, rows: choices.map(({ choice, label }) => [label, votes && (votes[choice] ?? 0)]) }
}

function liveView(poll, now, isOpen = false) {
  const spec = now.polls?.[poll.name], votes = new Map(poll.choices)
  const rows = spec ? spec.choices.map(([choice, label]) => [label, poll.has_gap ? null : (votes.get(choice) ?? 0)]) : poll.choices
  return { title: pollName(poll, now, spec?.question), state: isOpen ? "open" : "unopened", rows, unverified: poll.unverified, has_gap: poll.has_gap }
}

// The title of a poll, with the show if it is not the page's.
function pollName({ name, show }, now, question) {
  const [, hours, minutes] = name.match(/^vote-(\d\d)(\d\d)\d\d$/) ?? []
  const title = question || (name === "room" ? t("live.room_poll") : hours ? t("live.timed_poll", { time: `${hours}:${minutes}` }) : t("live.named_poll", { name }))
  return show && show !== now.show ? t("live.poll_of", { poll: title, show }) : title
}

const totalOf = (rows) => rows.reduce((sum, [, votes]) => sum + votes, 0)
const totalText = ({ has_gap, total, rows }) => (has_gap ? t("live.count_gap") : t("live.votes", { count: total ?? totalOf(rows) }))

function drawPanel(view) {
  const notes = view ? [totalText(view)] : []
  if (view?.unverified) notes.push(t("live.unverified", { count: view.unverified }))
  const state = view && view.state !== "unopened" ? ` · ${t(`poll.${view.state}`)}` : ""
  const title = view?.title ?? t("live.no_votes"), note = view ? ` ${notes.join(", ")}${state}` : ""
  if (byId("poll-name").textContent !== title + note) byId("poll-name").replaceChildren(title, element("small", "soft", note))
  drawRows(byId("choices"), largest(view?.rows ?? []), view?.rows ?? [], view?.reach)
}

function drawScreen(view, now) {
  const { title, state, rows, reach, is_complete } = view
  const most = Math.max(...rows.map(([, votes]) => votes)), isFinal = state === "final"
  const isTie = most > 0 && rows.filter(([, votes]) => votes === most).length > 1
  const notes = [t(`poll.${state}`), state !== "soon" && totalText(view), isFinal ? isTie && t("poll.tie") : most > 0 && t("poll.provisional")]
  byId("code").dataset.state = state
  byId("board-state").textContent = notes.filter(Boolean).join(" · ")
  byId("board-question").textContent = title
  const winner = isFinal && most > 0 && !isTie && rows.find(([, votes]) => votes === most)[0]
  text("board-winner", winner ? t("poll.wins", { name: winner }) : "")
  text("board-proof", isFinal && is_complete ? t("poll.complete") : "")
  const invites = ["soon", "unopened", "open"].includes(state)
  byId("invitation").hidden = !invites || !admitsPhones(now)
  byId("no-invitation").hidden = !invites
  const columns = COLUMN_LIMITS.filter((most) => rows.length > most).length + 1
  byId("code").dataset.columns = columns
  byId("code").style.setProperty("--rows", Math.ceil(rows.length / columns))
  drawRows(byId("board-choices"), isFinal ? [...rows].sort(([, one], [, other]) => other - one) : rows, rows, reach)
}

// Without a `reach`, a bar shows its share of all votes.
function drawRows(list, lines, rows, reach) {
  const total = totalOf(rows), most = Math.max(0, ...rows.map(([, votes]) => votes))
  const isSecret = rows.some(([, votes]) => votes === null)
  const areLetters = rows.every(([label]) => /^[a-z]$/.test(label))
  while (list.children.length > lines.length) list.lastChild.remove()
  lines.forEach(([label, votes], index) => {
    const item = list.children[index] ?? list.appendChild(element("li", "", element("span", "choice"), element("span", "users soft"), element("span", "part"), element("span", "bar", element("i", ""))))
    const share = total ? (100 * votes) / total : 0
    item.classList.toggle("leads", votes === most && most > 0)
    item.querySelector(".choice").textContent = areLetters && label.length === 1 ? label.toUpperCase() : label
    item.querySelector(".users").textContent = isSecret ? "" : number.format(votes)
    item.querySelector(".part").textContent = isSecret ? "" : `${Math.round(share)} %`
    const length = reach && most ? Math.min(100, (100 * reach * votes) / most) : share
    item.querySelector(".bar i").style.width = `${length}%`
  })
}

// The largest choices in their order, and the sum of the others.
function largest(rows) {
  if (rows.length <= PANEL_LINES) return rows
  const large = new Set([...rows].sort(([, one], [, other]) => other - one).slice(0, PANEL_LINES - 1))
  const others = rows.filter((row) => !large.has(row))
  return [...rows.filter((row) => large.has(row)), [t("live.others", { count: others.length }), totalOf(others)]]
}
