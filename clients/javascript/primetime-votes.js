// A viewer's votes: gives each one a place, and ranks it above the vote that it replaces, also after a reload.
//
//   const ballot = new Ballot(client, "ann@example.org")
//   await ballot.vote(poll, "a", { posMs }) // `poll` is an answer of followPoll

import { newId } from "./primetime-client.js"

const KEPT_MS = 30 * 86_400_000

export class Ballot {
  constructor(client, user) {
    if (typeof user !== "string" || !user) throw new TypeError("a ballot needs the viewer's name, as a string")
    this.client = client
    this.user = user
    this.records = new Records(client.outbox)
  }

  choices(poll) {
    const choices = Array(poll.votes_per_viewer ?? 1).fill(null)
    for (const { place, choice, round, openedMs } of this.votes(poll)) {
      const isVoid = round < (poll.round ?? 1) || openedMs < openingOf(poll)
      if (!isVoid && place <= choices.length) choices[place - 1] = choice
    }
    return choices
  }

  left(poll) {
    return this.choices(poll).filter((choice) => choice === null).length
  }

  async vote(poll, choice, { place, posMs = 0 } = {}) {
    const { user, records } = this, { show, poll: name } = poll, taken = this.choices(poll)
    if (choice == null || (poll.choices?.length && !poll.choices.some((each) => each.choice === `${choice}`))) {
      throw new RangeError(`the poll ${name} has no choice ${choice}`)
    }
    const inRound = this.votes(poll).filter((vote) => vote.round === (poll.round ?? 1) && vote.openedMs)
    place = choosePlace(taken, place, inRound.map((vote) => vote.place))
    const replaced = this.votes(poll).filter((vote) => vote.place === place)
    const atMs = Math.max(Date.now(), ...this.votes(poll).map((vote) => vote.atMs + 1)), id = newId(atMs)
    posMs = Math.max(Math.round(posMs), ...replaced.map((vote) => vote.posMs))
    // A vote that waits must not count in a later round. A final answer may be old, since followPoll ends with it.
    const round = poll.round && !poll.final && { poll_round: poll.round }
    const data = { poll: name, choice, ...(taken.length > 1 && { place }), ...round }
    // The event goes first, because a full storage may have room for only one of them.
    const saving = this.client.save({ id, show, pos_ms: posMs, user, type: "vote", data })
    records.add({ id, show, poll: name, user, place, choice: `${choice}`, posMs, atMs, round: poll.round ?? 1, openedMs: openingOf(poll) })
    try {
      await saving
    } catch (error) {
      if (!error.waiting) records.remove(id)
      throw error
    }
    const expired = records.all().filter((vote) => vote.atMs < Date.now() - KEPT_MS)
    for (const vote of [...replaced, ...expired]) records.remove(vote.id)
    return id
  }

  // Oldest first.
  votes({ show, poll }) {
    if (!show || poll == null) throw new TypeError('pass an answer of followPoll, or { show: "quiz-20261121", poll: "final" }')
    const own = this.records.all().filter((vote) => vote.show === show && `${vote.poll}` === `${poll}` && vote.user === this.user)
    return own.sort((a, b) => a.atMs - b.atMs)
  }
}

// An opening voids the votes before it, even if its time was already announced.
const openingOf = (poll) => (poll.state === "unopened" ? 0 : (poll.opened_ms ?? 0))

// After a corrected opening, a vote in a free place may still count. So the place that was `used` last is taken last.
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

// Each vote has a key of its own, so that tabs do not overwrite each other. The page that parks a vote removes its key.
class Records {
  constructor(outbox) {
    if (!outbox?.votes) throw new TypeError("a ballot needs a PrimetimeClient of the same version")
    this.outbox = outbox
    this.unstored = new Map() // id → vote
  }

  add(vote) {
    const isStored = this.outbox.attempt((storage) => storage.setItem(this.outbox.votes + vote.id, JSON.stringify(vote)))
    if (!isStored) this.unstored.set(vote.id, vote)
  }

  remove(id) {
    this.unstored.delete(id)
    this.outbox.attempt((storage) => storage.removeItem(this.outbox.votes + id))
  }

  all() {
    const { outbox } = this, votes = [...this.unstored.values()]
    for (const key of outbox.keys(outbox.votes)) outbox.attempt(() => votes.push(JSON.parse(outbox.read(key))))
    return votes.filter(Boolean)
  }
}
