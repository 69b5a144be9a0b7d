// This phone's name, its client and its ballot. Its tabs share them, since each scan of the code opens a new one.

import { PrimetimeClient, newId } from "/primetime-client.js"
import { Ballot } from "/primetime-votes.js"
import { readStored, writeStored } from "/storage.js"

const MOVED_VOTES = 100

// A vote says which opening its phone has seen, so that it cannot count after a reset.
class RoomClient extends PrimetimeClient {
  save(event) {
    return super.save({ ...event, opened_ms: this.openedMs })
  }
}

const moved = readFragment()
const user = moved?.user ?? readStored("localStorage", "user") ?? `phone-${newId().slice(-16).toLowerCase()}`
writeStored("localStorage", "user", user)

export const client = new RoomClient(location.origin)
export const ballot = new Ballot(client, user)

// These are only records, without events, because a link must not cast a vote.
for (const record of moved?.records ?? []) ballot.records.add({ ...record, user })
if (moved) history.replaceState(null, "", location.pathname)

export function castVote(poll, choice, posMs) {
  client.openedMs = poll.opened_ms
  return ballot.vote(poll, choice, { posMs })
}

// The page with HTTPS has a storage of its own, so the phone's name and votes come along in the fragment.
export function moveTo(address) {
  const own = ballot.records.all().filter((record) => record.user === user)
  const records = own.sort((a, b) => a.atMs - b.atMs).slice(-MOVED_VOTES)
  location.assign(`${address}#${encodeURIComponent(JSON.stringify({ user, records }))}`)
}

function readFragment() {
  try {
    const { user, records } = JSON.parse(decodeURIComponent(location.hash.slice(1)))
    return { user: user.match(/^phone-[0-9a-z]{16}$/)[0], records: [...records] }
  } catch {
    return null
  }
}
