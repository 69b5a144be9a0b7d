// node cut_phone.mjs COLLECTOR: a page whose network is cut. Reads a call of `phone` from each line, and prints its result.

import { createInterface } from "node:readline"
import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"
import { Ballot } from "../../../clients/javascript/primetime-votes.js"
import { Storage, until } from "./page_parts.mjs"

const storage = new Storage()
const realFetch = fetch
const open = () => new PrimetimeClient(process.argv[2], { storage })
let network = "up"
let client

globalThis.fetch = async (...request) => {
  const way = network
  const answer = ["up", "answers lost"].includes(way) && (await realFetch(...request))
  if (way !== "up") throw new TypeError("Failed to fetch")
  return answer
}
Object.defineProperty(globalThis, "navigator", { value: { get onLine() { return network !== "offline" } } })

const phone = {
  cut: (way) => (network = way),
  vote(poll, user, choice, place, posMs) {
    new Ballot(client, user).vote(poll, choice, { place, posMs }).catch(() => {})
  },
  async reload() {
    await client.close()
    client = open()
  },
  // Returns when all is delivered, or when another request has failed.
  async retry() {
    const { failures } = client
    client.hurry()
    await until(() => !client.waiting().length || (network !== "up" && client.failures > failures))
  },
  report(poll, user) {
    const ballot = new Ballot(client, user)
    return { votes: ballot.votes(poll), ...ballot.status(poll) }
  },
}

client = open()
for await (const line of createInterface(process.stdin)) {
  const [name, ...values] = JSON.parse(line)
  console.log(JSON.stringify((await phone[name](...values)) ?? null))
}
process.exit()
