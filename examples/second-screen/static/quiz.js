// Draws a poll, and tells the viewer what became of their vote.

import { followPoll } from "./primetime-polls.js"
import { button, element } from "./elements.js"

const STATES = { unopened: "Voting opens soon", open: "Vote now", closing: "Voting closes now", closed: "Voting is closed", final: "Final result" }

// `now()` is the collectors' time.
export function openQuiz({ collector, show, name, ballot, posMs, now }) {
  const list = element("choices")
  let poll, latest, savedMs, isOpen

  followPoll(collector, show, name, onPoll, { allRounds: true, onTrouble })

  function onTrouble(reason) {
    element("state").textContent = reason.startsWith("404") ? STATES.unopened : "No connection"
  }

  function onPoll(answer) {
    isOpen = ["open", "closing"].includes(answer.state) // the grace is for viewers whose picture is late
    const isVoid = !latest && answer.opened_ms > poll?.opened_ms && answer.opened_ms > savedMs
    poll = answer
    if (isVoid) say("Voting has started over. Please vote again.")
    else draw()
  }

  function draw() {
    const own = ballot.choices(poll), left = ballot.left(poll), hasSeveral = own.length > 1
    let note = hasSeveral && isOpen ? `${left} of ${own.length} votes left. Use one device: votes from another replace these.` : ""
    if (poll.final && !poll.votes) note = "The show announces the result."
    if (element("note").textContent !== note) element("note").textContent = note // a screen reader announces each change
    const total = Object.values(poll.votes ?? {}).reduce((sum, votes) => sum + votes, 0)
    element("question").textContent = poll.question
    const state = isOpen && hasSeveral && !left ? "All votes used" : STATES[poll.state]
    element("state").textContent = (poll.rehearsal ? "Rehearsal · " : "") + state + (total && !poll.final ? " · provisional" : "")
    if (list.dataset.choices !== JSON.stringify(poll.choices)) {
      list.dataset.choices = JSON.stringify(poll.choices)
      list.replaceChildren(...poll.choices.map((choice) => button(choice.label, "", () => vote(choice))))
    }
    poll.choices.forEach(({ choice }, index) => {
      const row = list.children[index], share = total ? (100 * poll.votes[choice]) / total : 0
      const given = own.filter((each) => each === choice).length
      const yours = hasSeveral ? `${given} of your votes` : !isOpen && "Your vote"
      row.disabled = !isOpen || (hasSeveral && !left)
      row.setAttribute("aria-pressed", isOpen && given > 0) // beside a result, its frame would look like the winner's
      row.style.backgroundSize = `${share}% 100%`
      row.lastChild.textContent = [given && yours, total && `${share.toFixed(1)} %`].filter(Boolean).join(" · ")
    })
  }

  function say(text) {
    element("status").textContent = text
    draw()
  }

  async function vote({ choice, label }) {
    const saving = ballot.vote(poll, choice, { posMs }).then(() => null, (refusal) => refusal)
    // "Saved" waits for earlier votes too, unless this one replaces them.
    const all = (latest = Promise.all([saving, poll.votes_per_viewer > 1 && latest]).then((errors) => errors.find(Boolean)))
    say("Not saved yet. Sending…")
    const error = await all
    if (all !== latest) return
    latest = null
    savedMs = now()
    if (error?.waiting) say("Not saved yet. Your vote will be sent again.")
    else if (error instanceof RangeError) say("You have used all your votes.")
    else if (error) say(error.unverified ? "Your vote did not count. Please log in again." : `Not saved: ${error.message}`)
    else if (isOpen) say(`✓ Your vote for ${label} is saved.`)
    else say(`Your vote for ${label} was confirmed after the closing, and may not count.`)
  }
}
