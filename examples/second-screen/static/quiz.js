// Draws a poll, and what the ballot says about the viewer's votes.

import { followPoll } from "./primetime-polls.js"
import { button, element, write } from "./elements.js"

const STATES = { unopened: "Voting opens soon", open: "Vote now", closing: "Voting closes now", closed: "Voting is closed", final: "Final result" }
const SENTENCES = {
  waiting: (label) => `Not saved yet: your vote for ${label} is on its way.`,
  saved: (label) => `✓ Your vote for ${label} is saved.`,
  late: (label) => `✕ Your vote for ${label} came too late.`,
  unknown: (label) => `Your vote for ${label} was not confirmed in time, and may not count.`,
  unverified: (label) => `✕ Your vote for ${label} does not count. Please log in again.`,
  refused: (label) => `✕ Your vote for ${label} was not accepted.`,
  early: (label, isOpen) => (isOpen ? "Voting has started over. Please vote again." : "Your earlier vote is not part of this round."),
}
// The ballot knows only the votes from this phone.
const OTHER_DEVICES = "A later vote from another device replaces one from this phone."

const isOpen = (poll) => ["open", "closing"].includes(poll.state) // the grace is for viewers whose picture is late

export function openQuiz({ collector, show, name, ballot, posMs }) {
  let poll

  followPoll(collector, show, name, onPoll, { allRounds: true, onTrouble })

  function onPoll(answer) {
    poll = answer
    draw()
  }

  function onTrouble(reason) {
    if (poll) draw()
    write("state", reason.startsWith("404") ? STATES.unopened : "No connection")
  }

  // The ballot has the reason of a failure too.
  function vote(choice) {
    ballot.vote(poll, choice, { posMs }).then(draw, draw)
    draw()
  }

  function draw() {
    const status = ballot.status(poll)
    const held = ballot.choices(poll)
    const left = ballot.left(poll)
    const hasSeveral = held.length > 1
    const isUsedUp = hasSeveral && !left
    const total = Object.values(poll.votes ?? {}).reduce((sum, votes) => sum + votes, 0)
    const state = isOpen(poll) && isUsedUp ? "All votes used" : STATES[poll.state]
    write("state", (poll.rehearsal ? "Rehearsal · " : "") + state + (total && !poll.final ? " · provisional" : ""))
    write("question", poll.question)
    if (poll.final && !poll.votes) write("note", "The show announces the result.")
    else write("note", hasSeveral && isOpen(poll) ? `${left} of ${held.length} votes left.` : "")
    write("status", sentenceOf(poll, status))
    write("devices", left < held.length ? OTHER_DEVICES : "")
    const rows = rowsOf(poll, vote)
    poll.choices.forEach(({ choice }, index) => {
      const row = rows[index]
      const share = total ? (100 * poll.votes[choice]) / total : 0
      const saved = status.counted.filter((each) => each === choice).length
      const yours = hasSeveral ? `${saved} of your votes` : "Your vote here"
      row.disabled = !isOpen(poll) || isUsedUp
      // Beside a result, a frame would look like the winner's.
      row.setAttribute("aria-pressed", isOpen(poll) && (saved > 0 || held.includes(choice)))
      row.classList.toggle("saved", saved > 0)
      row.style.backgroundSize = `${share}% 100%`
      row.lastChild.textContent = [saved && yours, total && `${share.toFixed(1)} %`].filter(Boolean).join(" · ")
    })
  }
}

function rowsOf(poll, onChoice) {
  const list = element("choices")
  if (list.dataset.choices !== JSON.stringify(poll.choices)) {
    list.dataset.choices = JSON.stringify(poll.choices)
    list.replaceChildren(...poll.choices.map(({ choice, label }) => button(label, "", () => onChoice(choice))))
  }
  return list.children
}

function sentenceOf(poll, { vote, instead }) {
  if (!vote) return ""
  const labelOf = (choice) => poll.choices.find((each) => each.choice === choice)?.label ?? choice
  const sentence = SENTENCES[vote.state](labelOf(vote.choice), isOpen(poll))
  if (instead === null) return sentence
  const mayCount = ["waiting", "unknown"].includes(vote.state)
  return `${sentence} ${mayCount ? "Without it, your" : "Your"} earlier vote for ${labelOf(instead)} counts.`
}
