// This phone's last vote in each poll and place: { body, label, atMs, openedMs, status, savedMs, words }.
// Its tabs share them, since each scan of the code opens a new one.

import { readStored, writeStored } from "/storage.js"

const KEPT_MS = 86_400_000 // the next demo may have the same address
const votes = new Map()

const keyOf = ({ poll, place = 1 }) => `${place} ${poll}`
const outranks = (vote, known) => !known || vote.body.id > known.body.id || (vote.body.id === known.body.id && vote.status === 204)

export const allVotes = () => [...votes.values()].sort((a, b) => a.atMs - b.atMs)
export const lastVote = (body) => votes.get(keyOf(body))

// Whether the vote is news, and replaces the one in its place.
export function keepVote(vote) {
  const isNews = outranks(vote, lastVote(vote.body))
  if (isNews) votes.set(keyOf(vote.body), vote)
  return isNews
}

// Merges this tab's votes with the stored ones, and returns those that it has taken over.
export function syncVotes() {
  const stored = readStored("localStorage", "votes") ?? readStored("sessionStorage", "votes") // of version 0.6.0
  const found = Object.values(JSON.parse(stored ?? "[]")).map((vote) => ({ atMs: Date.now(), ...vote }))
  const taken = found.filter((vote) => vote.atMs > Date.now() - KEPT_MS && keepVote(vote))
  writeStored("localStorage", "votes", JSON.stringify(allVotes()))
  return taken
}
