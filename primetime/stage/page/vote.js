// The voting page. Each vote has its own id, and is sent again with the same id until it is acknowledged.

import { clipQuestion, questionFields } from "/follow.js"
import { readStored, writeStored } from "/storage.js"
import { t } from "/texts.js"

const CROCKFORD = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
const MANY = 10 // with more choices, the buttons are smaller
const SETTLED = [204, 400, 403, 421] // no retry after these
const said = document.getElementById("said")
const choices = document.getElementById("choices")
takeOver()
const user = readStored("localStorage", "user") ?? `phone-${random(16).toLowerCase()}`
writeStored("localStorage", "user", user)
let here = null // a position in the show, with its time
const votes = JSON.parse(readStored("sessionStorage", "votes") ?? "{}") // poll → its last vote: { body, label, openedMs, status, savedMs, words }
let room = null // the last answer of /poll

// The page with HTTPS has a storage of its own, so the phone's name and saved votes come along in the fragment.
function moveTo(address) {
  location.assign(`${address}#${encodeURIComponent(JSON.stringify([user, Object.entries(votes)]))}`)
}

function takeOver() {
  try {
    const [name, entries] = JSON.parse(decodeURIComponent(location.hash.slice(1)))
    const saved = entries.filter(([, vote]) => vote.status === 204) // a link must not cast a vote
    writeStored("localStorage", "user", name.match(/^phone-[0-9a-z]{16}$/)[0])
    writeStored("sessionStorage", "votes", JSON.stringify(Object.fromEntries(saved)))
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

function ulid() {
  let left = Date.now()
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
    if (!here) Object.values(votes).forEach(send) // left by a reload
    here ??= { pos_ms: room.pos_ms, at: performance.now() }
    draw()
  } catch {
    if (!room) said.textContent = t("vote.no_response")
  }
  setTimeout(follow, 800 + 400 * Math.random())
}

function draw() {
  const heard = clipQuestion()
  const poll = heard ? { poll: heard.poll, question: heard.text, choices: [..."abcd"], labels: heard.answers, state: "open", takes_votes: true } : room
  const round = JSON.stringify([poll.poll, poll.opened_ms, poll.labels])
  if (choices.dataset.round !== round) {
    choices.dataset.round = round
    choices.classList.toggle("many", poll.choices.length > MANY)
    document.getElementById("question").textContent = poll.question
    choices.replaceChildren(...poll.choices.map((choice, index) => button(poll, choice, poll.labels[index])))
  }
  const last = votes[poll.poll], vote = (last?.openedMs === poll.opened_ms || last?.savedMs >= (poll.opened_ms ?? Infinity)) && last // an opening voids earlier votes
  const state = poll.state === "unopened" && !poll.takes_votes ? "soon" : poll.state === "closing" ? "open" : poll.state
  const status = vote ? statusOf(vote, poll) : poll.takes_votes ? t(last ? "vote.again" : "vote.choose") : t(state === "soon" ? "poll.soon" : "poll.closed")
  if (said.textContent !== status) said.textContent = status // a screen reader announces each change
  const total = vote || !poll.takes_votes ? Object.values(poll.votes ?? {}).reduce((sum, count) => sum + count, 0) : 0
  document.getElementById("state").textContent = t(`poll.${state}`) + (total && !poll.final ? ` · ${t("poll.provisional")}` : "")
  const most = poll.final && total ? Math.max(...Object.values(poll.votes)) : NaN
  const winners = poll.choices.filter((choice) => poll.votes?.[choice] === most)
  choices.classList.toggle("decided", winners.length > 0)
  poll.choices.forEach((choice, index) => {
    const row = choices.children[index], share = total ? (100 * poll.votes[choice]) / total : 0
    const isChosen = Boolean(vote) && vote.body.choice === choice, isSaved = isChosen && isInTime(vote, poll)
    row.disabled = !poll.takes_votes
    row.setAttribute("aria-pressed", String(isChosen))
    row.classList.toggle("saved", isSaved)
    row.classList.toggle("winner", winners.includes(choice))
    const notes = [winners.includes(choice) && t(winners.length > 1 ? "poll.tie" : "vote.winner"), winners.length && isSaved && t("vote.yours")]
    row.querySelector("small").textContent = notes.filter(Boolean).join(" · ")
    row.style.backgroundSize = `${share}% 100%`
    row.lastChild.textContent = (isSaved && !winners.length ? "✓ " : "") + (total ? `${Math.round(share)} %` : "")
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

function button({ poll, opened_ms: openedMs }, choice, label) {
  const made = document.createElement("button")
  made.type = "button"
  const name = document.createElement("b")
  name.append(label, document.createElement("small"))
  made.append(name, document.createElement("span"))
  made.addEventListener("click", () => {
    const body = { id: ulid(), user, poll, choice, pos_ms: Math.round(here.pos_ms + performance.now() - here.at), ...questionFields() }
    send((votes[poll] = { body, label, openedMs }))
    remember()
  })
  return made
}

async function send(vote) {
  const isOver = vote.body.poll === room.poll ? room.final || room.opened_ms !== vote.openedMs : vote.status === 409
  if (isOver || votes[vote.body.poll] !== vote || SETTLED.includes(vote.status)) return
  try {
    const answer = await fetch("/votes", { method: "POST", body: JSON.stringify(vote.body), signal: timeout(10000) })
    Object.assign(vote, { status: answer.status, savedMs: Number(answer.headers.get("Saved-Ms")), words: await answer.text() })
  } catch {
    vote.status = 0
  }
  setTimeout(send, 1000, vote)
  remember()
}

function remember() {
  draw()
  writeStored("sessionStorage", "votes", JSON.stringify(votes))
}

document.addEventListener("question", draw)
document.addEventListener("move", ({ detail }) => moveTo(detail))
follow()
