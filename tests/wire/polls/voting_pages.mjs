// node voting_pages.mjs COLLECTOR < PHONES: pages that vote at once. Prints the error that each vote got, or null.

import { readFileSync } from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"

const beacons = []
const sendBeacon = (url, body) => beacons.push(fetch(url, { method: "POST", body }))
Object.defineProperty(globalThis, "navigator", { value: { sendBeacon } })

async function visit({ way, answers, delay_s: delayS, others, vote }) {
  async function token() {
    const answer = answers.length > 1 ? answers.shift() : answers[0]
    await sleep(1000 * delayS)
    if (answer === null) throw new Error("the backend is down")
    return answer
  }
  const client = new PrimetimeClient(process.argv[2], { token })
  if (way === "beacon") {
    for (let tenths = 0; tenths < 300 && !client.pass; tenths++) await sleep(100) // the viewer reads the question
    await client.close()
  }
  for (const event of others) client.send(event)
  const saving = client.save(vote)
  if (way === "beacon") return client.sendBeforeTheEnd()
  return saving.then(() => null, (error) => error.message)
}

const errors = await Promise.all(JSON.parse(readFileSync(0)).map(visit))
await Promise.all(beacons)
process.stdout.write(JSON.stringify(errors), () => process.exit())
