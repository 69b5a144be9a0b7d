// The voting page. It draws the room's poll, and what the ballot says about this phone's votes.

import { clipQuestion, questionPosition } from "/follow.js"
import { ballot, castVote, client, moveTo } from "/own-votes.js"
import { t, text } from "/texts.js"

const MANY = 10 // with more choices, the buttons are smaller
const SENTENCES = { saved: "vote.saved", late: "vote.late", unknown: "vote.unknown", refused: "vote.refused", unverified: "vote.refused" }
const choices = document.getElementById("choices")
let room = null // the last answer of /poll

// AbortSignal.timeout needs iOS 16.
function timeout(ms) {
  const patience = new AbortController()
  setTimeout(() => patience.abort(), ms)
  return patience.signal
}

async function follow() {
  try {
    room = await (await fetch("/poll", { signal: timeout(5000) })).json()
  } catch {
    if (!room) text("said", t("vote.no_response"))
  }
  setTimeout(follow, 800 + 400 * Math.random())
  draw()
}

function shownPoll() {
  const heard = clipQuestion()
  if (!heard) return room
  const answers = heard.answers.map((label, index) => ({ choice: "abcd"[index], label }))
  const open = { state: "open", takes_votes: true, votes_per_viewer: 1, opened_ms: room.since_ms, revision: 0 }
  return { show: room.show, poll: heard.poll, question: heard.text, choices: answers, ...open }
}

const isClosed = (poll) => ["closed", "final"].includes(poll.state)
const hasSeveral = (poll) => poll.votes_per_viewer > 1

function draw() {
  if (!room) return
  const poll = shownPoll()
  const status = ballot.status(poll)
  const drawn = JSON.stringify([poll.poll, poll.choices])
  text("question", poll.question)
  if (choices.dataset.drawn !== drawn) {
    choices.dataset.drawn = drawn
    choices.classList.toggle("many", poll.choices.length > MANY)
    choices.replaceChildren(...poll.choices.map(button))
  }
  const state = poll.state === "unopened" && !poll.takes_votes ? "soon" : poll.state === "closing" ? "open" : poll.state
  const hasVoted = status.vote && status.vote.state !== "early"
  const total = hasVoted || !poll.takes_votes ? Object.values(poll.votes ?? {}).reduce((sum, count) => sum + count, 0) : 0
  text("said", hasVoted ? sentenceOf(poll, status) : invitationOf(poll, status))
  text("state", (poll.rehearsal ? `${t("poll.rehearsal")} · ` : "") + t(`poll.${state}`) + (total && !poll.final ? ` · ${t("poll.provisional")}` : ""))
  text("note", noteOf(poll))
  drawChoices(poll, status.counted, total)
}

function invitationOf(poll, { vote }) {
  if (!poll.takes_votes) return t(isClosed(poll) ? "poll.closed" : "poll.soon")
  if (vote) return t("vote.again")
  return t(hasSeveral(poll) ? "vote.choose_several" : "vote.choose")
}

function sentenceOf(poll, { vote, instead }) {
  const named = (choice) => ({ choice: poll.choices.find((each) => each.choice === choice)?.label ?? choice })
  const sentence = vote.state === "waiting" ? waitingSentence(named(vote.choice)) : t(SENTENCES[vote.state], named(vote.choice))
  if (instead === null) return sentence
  const mayCount = ["waiting", "unknown"].includes(vote.state)
  return `${sentence} ${t(mayCount ? "vote.otherwise" : "vote.instead", named(instead))}`
}

function waitingSentence(named) {
  const [failure] = /^(429|503|no answer)/.exec(client.trouble) ?? []
  if (!failure) return t("vote.sending", named)
  return t("vote.retry", { ...named, why: t({ 429: "vote.too_many", 503: "vote.no_collector" }[failure] ?? "vote.no_response") })
}

function noteOf(poll) {
  if (isClosed(poll)) return poll.votes ? "" : t("vote.announced")
  return hasSeveral(poll) ? t("vote.left", { left: ballot.left(poll), total: poll.votes_per_viewer }) : ""
}

// A vote that counts has a solid frame, and one that may still count a dashed one. After the closing, only a winner has a frame.
function drawChoices(poll, counted, total) {
  const most = poll.final && total ? Math.max(...Object.values(poll.votes)) : NaN
  const winners = poll.choices.filter(({ choice }) => poll.votes?.[choice] === most)
  const held = ballot.choices(poll)
  const canVote = poll.takes_votes && (!hasSeveral(poll) || held.includes(null))
  choices.classList.toggle("several", hasSeveral(poll))
  choices.classList.toggle("decided", isClosed(poll))
  if (winners.length && !choices.querySelector(".winner")) scrollTo(0, 0)
  poll.choices.forEach((answer, index) => {
    const { choice } = answer
    const row = choices.children[index]
    const share = total ? (100 * poll.votes[choice]) / total : 0
    const saved = counted.filter((each) => each === choice).length
    const given = held.filter((each) => each === choice).length
    row.disabled = !canVote
    row.style.order = winners.length ? -poll.votes[choice] : "" // the winner first
    row.setAttribute("aria-pressed", String(saved + given > 0))
    row.classList.toggle("saved", saved > 0 && saved >= given)
    row.classList.toggle("winner", winners.includes(answer))
    const yours = hasSeveral(poll) ? t("vote.of_yours", { given: saved }) : isClosed(poll) && t("vote.yours")
    const notes = [winners.includes(answer) && t(winners.length > 1 ? "poll.tie" : "vote.winner"), saved && yours]
    row.querySelector("small").textContent = notes.filter(Boolean).join(" · ")
    row.style.backgroundSize = `${share}% 100%`
    row.lastChild.textContent = (saved && !isClosed(poll) ? "✓ " : "") + (total ? `${Math.round(share)} %` : "")
  })
}

function button({ choice, label }) {
  const made = document.createElement("button")
  made.type = "button"
  const name = document.createElement("b")
  name.append(label, document.createElement("small"))
  made.append(name, document.createElement("span"))
  made.addEventListener("click", () => cast(choice))
  return made
}

// The ballot has the reason of a failure too.
function cast(choice) {
  castVote(shownPoll(), choice, questionPosition() ?? room.pos_ms).then(draw, draw)
  draw()
}

document.addEventListener("question", draw)
document.addEventListener("move", ({ detail }) => moveTo(detail))
follow()
