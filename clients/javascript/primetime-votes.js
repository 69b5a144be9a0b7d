// A viewer's votes: gives each one a place and a rank, and says what has become of it, also after a reload.
//
//   const ballot = new Ballot(client, "ann@example.org")
//   await ballot.vote(poll, "a", { posMs }) // `poll` is an answer of followPoll
//   const { vote, instead, counted } = ballot.status(poll)
//
// The Python client has the same rules. FORMAT.md describes the records, in which the client notes each answer.

import { newId } from "./primetime-client.js"

const KEPT_MS = 30 * 86_400_000
const FRESH_MS = 5000 // for so long, an answer shows that the poll is open
const HOLDING = ["waiting", "saved", "unknown"] // the states of votes that take a place
const URGENCY = ["waiting", "unknown", "late", "unverified", "refused", "saved", "early"]

export class Ballot {
  constructor(client, user) {
    if (typeof user !== "string" || !user) throw new TypeError("a ballot needs the viewer's name, as a string")
    this.client = client
    this.user = user
    this.records = new Records(client.outbox)
  }

  votes(poll) {
    const votes = this.votesAlone(poll)
    return votes.map((vote, index) => ({ ...vote, state: stateBeside(vote, votes.slice(index + 1)) }))
  }

  status(poll) {
    const votes = this.votes(poll)
    const lastInPlace = votes.filter((vote, index) => !votes.slice(index + 1).some(({ place }) => place === vote.place))
    const [vote = null] = lastInPlace.reverse().sort((a, b) => URGENCY.indexOf(a.state) - URGENCY.indexOf(b.state))
    const earlier = this.votesAlone(poll).filter(({ id, place }) => place === vote?.place && id < vote.id)
    const rival = earlier.filter(({ state }) => state === "saved" || state === "unknown").pop()
    const instead = rival?.state === "saved" && vote.state !== "saved" ? rival.choice : null
    return { vote, instead, counted: byPlace(poll, votes, ["saved"]) }
  }

  choices(poll) {
    return byPlace(poll, this.votes(poll), HOLDING)
  }

  left(poll) {
    return this.choices(poll).filter((choice) => choice === null).length
  }

  async vote(poll, choice, { place, posMs = 0 } = {}) {
    const { user, records } = this
    const { show, poll: name, round = 1, revision = 0 } = poll
    const taken = this.choices(poll)
    if (choice == null || (poll.choices?.length && !poll.choices.some((each) => each.choice === `${choice}`))) {
      throw new RangeError(`the poll ${name} has no choice ${choice}`)
    }
    const cast = this.cast(poll)
    const accepted = cast.filter((vote) => !vote.refusal)
    const inRound = accepted.filter((vote) => vote.round === round && vote.openedMs)
    place = choosePlace(taken, place, inRound.map((vote) => vote.place))
    const replaced = accepted.filter((vote) => vote.place === place)
    posMs = Math.max(Math.round(posMs), ...replaced.map((vote) => vote.posMs))
    const atMs = Math.max(Date.now(), ...cast.map((vote) => vote.atMs + 1))
    const id = newId(atMs)
    // A vote that waits must not count in a later round. A final answer may be old, since followPoll ends with it.
    const namesRound = Boolean(poll.round && !poll.final)
    const data = { poll: name, choice, ...(taken.length > 1 && { place }), ...(namesRound && { poll_round: round }) }
    // The event goes first, because a full storage may have room for only one of them.
    const saving = this.client.save({ id, show, pos_ms: posMs, user, type: "vote", data })
    const seen = { round, namesRound, revision, openedMs: poll.state === "unopened" ? 0 : (poll.opened_ms ?? 0) }
    records.add({ id, show, poll: name, user, place, choice: `${choice}`, posMs, atMs, ...seen, unanswered: 0 })
    try {
      await saving
    } catch (error) {
      if (!error.waiting) records.refuse(id)
      throw error
    }
    records.removeBefore(Date.now() - KEPT_MS)
    return id
  }

  // Each vote with the state that it would have without later ones.
  votesAlone(poll) {
    const waiting = this.client.waiting()
    const current = this.cast(poll).filter((record) => !isFromBeforeReset(record, poll))
    return current.map((record) => {
      const { id, place, choice } = record
      const isWaiting = waiting.some((key) => key.includes(id))
      return { id, place, choice, state: stateOf(record, poll, isWaiting) }
    })
  }

  // The viewer's records in a poll, oldest first. That is also their rank within a place.
  cast({ show, poll }) {
    if (!show || poll == null) throw new TypeError('pass an answer of followPoll, or { show: "quiz-20261121", poll: "final" }')
    const own = this.records.all().filter((vote) => vote.show === show && `${vote.poll}` === `${poll}` && vote.user === this.user)
    return own.sort((a, b) => (a.id < b.id ? -1 : 1))
  }
}

// Only a new revision can move an opening to a later time, or take it away. Otherwise the poll itself is a new one.
function isFromBeforeReset({ openedMs, revision }, poll) {
  return Boolean(openedMs) && poll.revision <= revision && (poll.opened_ms ?? Infinity) > openedMs
}

// The state of a vote on its own, by the rules of the count. A copy that got no answer may have arrived at any earlier time.
function stateOf(record, poll, isWaiting) {
  const { receivedMs, refusedMs, refusal, unanswered } = record
  const openedMs = poll.opened_ms ?? 0
  const closedMs = poll.closed_ms ?? Infinity
  const isCastBeforeOpening = record.openedMs < openedMs
  if (record.namesRound !== false && record.round < (poll.first_round ?? poll.round)) return receivedMs >= closedMs ? "late" : "early"
  if (receivedMs) {
    if (receivedMs < openedMs) return "early"
    if (receivedMs >= closedMs) return unanswered ? "unknown" : "late"
    if (unanswered && isCastBeforeOpening && poll.round > 1) return "unknown" // it belongs to the round of its first copy
    return !poll.final && receivedMs > poll.now_ms + FRESH_MS ? "waiting" : "saved" // the poll may have closed meanwhile
  }
  if (!refusal && isWaiting) return unanswered && ["closed", "final"].includes(poll.state) ? "unknown" : "waiting"
  if (!refusal) return isCastBeforeOpening ? "early" : "unknown" // the event is gone, and no answer was noted
  if (unanswered && (refusedMs || refusal === "unverified")) return "unknown"
  return refusedMs >= closedMs ? "late" : refusal
}

// A vote's state, given the viewer's later votes.
function stateBeside({ place, state }, later) {
  const states = later.filter((vote) => vote.place === place).map((vote) => vote.state)
  if (!HOLDING.includes(state)) return state
  if (states.includes("saved")) return "replaced"
  return state === "saved" && states.includes("unknown") ? "unknown" : state
}

// For each place, the choice of its last vote in one of these states.
function byPlace(poll, votes, states) {
  const choices = Array(poll.votes_per_viewer ?? 1).fill(null)
  for (const { place, choice, state } of votes) {
    if (states.includes(state) && place <= choices.length) choices[place - 1] = choice
  }
  return choices
}

// Another correction of the opening can let an early vote count again. So the place that was `used` last is taken last.
function choosePlace(taken, place, used) {
  if (place == null) {
    if (taken.length === 1) return 1
    const free = taken.flatMap((choice, index) => (choice === null ? [index + 1] : []))
    if (free.length) return free.sort((a, b) => used.lastIndexOf(a) - used.lastIndexOf(b))[0]
    throw new RangeError(`all ${taken.length} votes are used: pass the place of the one to change`)
  }
  if (Number.isInteger(place) && place >= 1 && place <= taken.length) return place
  throw new RangeError(`the place must be a number from 1 to ${taken.length}, not ${JSON.stringify(place)}`)
}

// Each vote has a key of its own, so that tabs do not overwrite each other. A replaced vote stays, since it counts
// again if the closing is corrected to an earlier time.
class Records {
  constructor(outbox) {
    if (!outbox?.unrecorded) throw new TypeError("a ballot needs a PrimetimeClient of the same version")
    this.outbox = outbox
  }

  add(vote) {
    this.outbox.record(vote)
  }

  // For an event that the client had no room for. A parked one has its reason already.
  refuse(id) {
    this.outbox.note(this.outbox.events + id, ({ refusal = "refused" }) => ({ refusal }))
  }

  removeBefore(atMs) {
    for (const { id } of this.all().filter((vote) => vote.atMs < atMs)) {
      this.outbox.unrecorded.delete(id)
      this.outbox.attempt((storage) => storage.removeItem(this.outbox.votes + id))
    }
  }

  all() {
    const { outbox } = this
    const stored = []
    for (const key of outbox.keys(outbox.votes)) outbox.attempt(() => stored.push(JSON.parse(outbox.read(key))))
    const current = stored.filter((vote) => vote && !outbox.unrecorded.has(vote.id))
    return [...current, ...outbox.unrecorded.values()]
  }
}
