// The voting page. Each vote has its own id, and is sent again with the same id until it is acknowledged.

import { clipQuestion, questionFields } from "/follow.js"
import { allVotes, keepVote, lastVote, syncVotes } from "/own-votes.js"
import { readStored, writeStored } from "/storage.js"
import { t, text } from "/texts.js"

const CROCKFORD = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
const MANY = 10 // with more choices, the buttons are smaller
const SETTLED = [204, 400, 403, 421] // no retry after these
const said = document.getElementById("said")
const choices = document.getElementById("choices")
takeOver()
const user = readStored("localStorage", "user") ?? `phone-${random(16).toLowerCase()}`
writeStored("localStorage", "user", user)
let room = null // the last answer of /poll

// The page with HTTPS has a storage of its own, so the phone's name and saved votes come along in the fragment.
function moveTo(address) {
  location.assign(`${address}#${encodeURIComponent(JSON.stringify([user, Object.entries(allVotes())]))}`)
}

function takeOver() {
  try {
    const [name, entries] = JSON.parse(decodeURIComponent(location.hash.slice(1)))
    const saved = entries.filter(([, vote]) => vote.status === 204) // a link must not cast a vote
    const [checked] = name.match(/^phone-[0-9a-z]{16}$/)
    if (checked !== readStored("localStorage", "user")) writeStored("localStorage", "votes", "[]") // of another name
    writeStored("localStorage", "user", checked)
    for (const [, vote] of saved) keepVote({ atMs: Date.now(), ...vote })
    history.replaceState(null, "", location.pathname)
  } catch {} // no such fragment
}

// AbortSignal.timeout needs iOS 16.
function timeout(ms) {
  const patience = new AbortController()
  setTimeout(() => patience.abort(), ms)
  return patience.signal
}

function random(length) {
  return [...crypto.getRandomValues(new Uint8Array(length))].map((byte) => CROCKFORD[byte % 32]).join("")
}

function ulid(atMs) {
  let left = atMs
  let time = ""
  for (let place = 0; place < 10; place += 1) {
    time = CROCKFORD[left % 32] + time
    left = Math.floor(left / 32)
  }
  return time + random(16)
}

async function follow() {
  try {
    room = await (await fetch("/poll", { signal: timeout(5000) })).json()
    update()
  } catch {
    if (!room) said.textContent = t("vote.no_response")
  }
  setTimeout(follow, 800 + 400 * Math.random())
}

function update() {
  syncVotes().forEach(send) // left by a reload or another tab
  draw()
}

function shownPoll() {
  const heard = clipQuestion()
  const poll = heard ? { poll: heard.poll, question: heard.text, choices: [..."abcd"], labels: heard.answers, state: "open", takes_votes: true } : room
  return { votes_per_viewer: 1, ...poll }
}

// An opening voids earlier votes.
function votesIn(poll) {
  const isCurrent = (vote) => vote.openedMs === poll.opened_ms || vote.savedMs >= (poll.opened_ms ?? Infinity)
  return allVotes().filter((vote) => vote.body.poll === poll.poll && isCurrent(vote))
}

function freePlaces(poll) {
  const taken = votesIn(poll).filter(({ status }) => status === 204 || !SETTLED.includes(status)).map(({ body }) => body.place ?? 1)
  return Array.from({ length: poll.votes_per_viewer }, (_, index) => index + 1).filter((place) => !taken.includes(place))
}

// A single vote can be changed. Several are used up, and then there is no place.
const nextPlace = (poll) => (poll.votes_per_viewer > 1 ? freePlaces(poll)[0] : 1)
const isClosed = (poll) => ["closed", "final"].includes(poll.state)

function draw() {
  const poll = shownPoll(), own = votesIn(poll)
  const round = JSON.stringify([poll.poll, poll.opened_ms, poll.labels])
  if (choices.dataset.round !== round) {
    choices.dataset.round = round
    choices.classList.toggle("many", poll.choices.length > MANY)
    text("question", poll.question)
    choices.replaceChildren(...poll.choices.map((choice, index) => button(choice, poll.labels[index])))
  }
  const vote = own.find((each) => !isInTime(each, poll)) ?? own[own.length - 1] // "saved" only if all are
  const state = poll.state === "unopened" && !poll.takes_votes ? "soon" : poll.state === "closing" ? "open" : poll.state
  const invitation = lastVote(poll) ? "vote.again" : poll.votes_per_viewer > 1 ? "vote.choose_several" : "vote.choose"
  text("said", vote ? statusOf(vote, poll) : t(poll.takes_votes ? invitation : state === "soon" ? "poll.soon" : "poll.closed"))
  const total = vote || !poll.takes_votes ? Object.values(poll.votes ?? {}).reduce((sum, count) => sum + count, 0) : 0
  text("state", (poll.rehearsal ? `${t("poll.rehearsal")} · ` : "") + t(`poll.${state}`) + (total && !poll.final ? ` · ${t("poll.provisional")}` : ""))
  text("note", noteOf(poll))
  drawChoices(poll, own, total)
}

function noteOf(poll) {
  if (isClosed(poll)) return poll.votes ? "" : t("vote.announced")
  return poll.votes_per_viewer > 1 ? t("vote.left", { left: freePlaces(poll).length, total: poll.votes_per_viewer }) : ""
}

// After the closing, only a winner has a frame.
function drawChoices(poll, own, total) {
  const most = poll.final && total ? Math.max(...Object.values(poll.votes)) : NaN
  const winners = poll.choices.filter((choice) => poll.votes?.[choice] === most)
  const canVote = poll.takes_votes && nextPlace(poll)
  choices.classList.toggle("several", poll.votes_per_viewer > 1)
  choices.classList.toggle("decided", isClosed(poll))
  if (winners.length && !choices.querySelector(".winner")) scrollTo(0, 0)
  poll.choices.forEach((choice, index) => {
    const row = choices.children[index], share = total ? (100 * poll.votes[choice]) / total : 0
    const given = own.filter(({ body }) => body.choice === choice), saved = given.filter((vote) => isInTime(vote, poll)).length
    row.disabled = !canVote
    row.style.order = winners.length ? -poll.votes[choice] : "" // the winner first
    row.setAttribute("aria-pressed", String(given.length > 0))
    row.classList.toggle("saved", saved > 0 && saved === given.length)
    row.classList.toggle("winner", winners.includes(choice))
    const yours = poll.votes_per_viewer > 1 ? t("vote.of_yours", { given: saved }) : isClosed(poll) && t("vote.yours")
    const notes = [winners.includes(choice) && t(winners.length > 1 ? "poll.tie" : "vote.winner"), saved && yours]
    row.querySelector("small").textContent = notes.filter(Boolean).join(" · ")
    row.style.backgroundSize = `${share}% 100%`
    row.lastChild.textContent = (saved && !isClosed(poll) ? "✓ " : "") + (total ? `${Math.round(share)} %` : "")
  })
}

const isInTime = (vote, poll) => vote.status === 204 && vote.savedMs <= (poll.closed_ms ?? Infinity)

function statusOf(vote, poll) {
  const { status, label: choice } = vote
  if (status === 204) return t(isInTime(vote, poll) ? "vote.saved" : "vote.late", { choice })
  if (SETTLED.includes(status)) return `✕ ${vote.words}`
  if (!poll.takes_votes) return t("vote.refused", { choice })
  if (status === undefined || status === 409) return t("vote.sending")
  return t("vote.retry", { why: t({ 429: "vote.too_many", 503: "vote.no_collector" }[status] ?? "vote.no_response") })
}

function button(choice, label) {
  const made = document.createElement("button")
  made.type = "button"
  const name = document.createElement("b")
  name.append(label, document.createElement("small"))
  made.append(name, document.createElement("span"))
  made.addEventListener("click", () => cast(choice, label))
  return made
}

// A vote outranks the one in its place by its id, whatever the clock says.
function cast(choice, label) {
  update() // another tab may have taken a place
  const poll = shownPoll(), place = nextPlace(poll)
  if (!place) return
  const atMs = Math.max(Date.now(), ...allVotes().map((vote) => vote.atMs + 1))
  const body = { id: ulid(atMs), user, poll: poll.poll, choice, place, pos_ms: room.pos_ms, ...questionFields() }
  const replaced = lastVote(body)
  if (replaced && replaced.status !== 400) body.pos_ms = Math.max(body.pos_ms, replaced.body.pos_ms)
  const vote = { body, label, atMs, openedMs: poll.opened_ms }
  keepVote(vote)
  send(vote)
  update()
}

async function send(vote) {
  const isOver = vote.body.poll === room.poll ? room.final || room.opened_ms !== vote.openedMs : vote.status === 409
  if (isOver || lastVote(vote.body) !== vote || SETTLED.includes(vote.status)) return
  try {
    const answer = await fetch("/votes", { method: "POST", body: JSON.stringify(vote.body), signal: timeout(10000) })
    Object.assign(vote, { status: answer.status, savedMs: Number(answer.headers.get("Saved-Ms")), words: await answer.text() })
  } catch {
    vote.status = 0
  }
  setTimeout(send, 1000, vote)
  update()
}

document.addEventListener("question", draw)
document.addEventListener("move", ({ detail }) => moveTo(detail))
follow()
