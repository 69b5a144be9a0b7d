// Draws a poll for the voting page and the overlay. The page's address names collector, show and poll.

import { followPoll } from "../../clients/javascript/primetime-polls.js"

const STATES = { unopened: "Voting opens soon", open: "Vote now", closing: "Voting closes now", closed: "Voting is closed", final: "Final result" }
const query = new URLSearchParams(location.search)

export const collectors = query.has("collector") ? query.getAll("collector") : [location.origin]
export const show = query.get("show") ?? "quiz-20261121"
export const name = query.get("poll") ?? "room"

export const isOpen = (poll) => ["open", "closing"].includes(poll.state) // the grace is for viewers whose picture is late

export function follow({ onChoice, onPoll, ...options }) {
  followPoll(collectors, show, name, (poll) => (draw(poll, onChoice), onPoll?.(poll)), { allRounds: true, ...options })
}

function draw(poll, onChoice) {
  const list = document.querySelector("#choices")
  const counts = Object.values(poll.votes ?? {})
  const total = counts.reduce((sum, votes) => sum + votes, 0)
  document.body.dataset.state = poll.state
  document.querySelector("#question").textContent = poll.question
  document.querySelector("#state").textContent = (poll.rehearsal ? "Rehearsal · " : "") + STATES[poll.state] + (total && !poll.final ? " · provisional" : "")
  if (list.dataset.choices !== JSON.stringify(poll.choices)) {
    list.dataset.choices = JSON.stringify(poll.choices)
    document.body.classList.toggle("many", poll.choices.length > 10)
    list.replaceChildren(...poll.choices.map((choice) => row(choice, onChoice)))
  }
  poll.choices.forEach(({ choice }, index) => {
    const button = list.children[index], share = total ? (100 * poll.votes[choice]) / total : 0
    button.disabled = !isOpen(poll)
    button.style.backgroundSize = `${share}% 100%`
    button.lastChild.textContent = total ? `${share.toFixed(1)} %` : ""
    button.classList.toggle("winner", poll.final && total > 0 && poll.votes[choice] === Math.max(...counts))
  })
}

function row(choice, onChoice) {
  const button = document.createElement("button")
  button.append(choice.label, document.createElement("b"))
  button.onclick = () => onChoice?.(choice, button)
  return button
}
