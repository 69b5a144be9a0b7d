// node voting_visits.mjs COLLECTOR < [POLL, VISITS]: prints the errors and the votes left of each viewer's visit.

import { readFileSync } from "node:fs"
import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"
import { Ballot } from "../../../clients/javascript/primetime-votes.js"
import { Storage, until } from "./page_parts.mjs"

const [poll, visits] = JSON.parse(readFileSync(0))
Object.defineProperty(globalThis, "navigator", { value: {} }) // the viewers must not share Node's locks

async function visit({ user, token, steps }) {
  const storage = new Storage(), errors = []
  const open = (token) => new PrimetimeClient(process.argv[2], { storage, token })
  let page = open(() => token)
  for (const { way, event, choice, place, pos_ms: posMs } of steps) {
    const vote = () => new Ballot(page, user).vote(poll, choice, { place, posMs })
    if (way === "second page") {
      await page.close() // the viewer leaves before the vote is sent
      await vote().catch(() => {})
      const home = open()
      await until(() => home.trouble?.includes("unverified"))
      await home.close()
      page = open(() => token)
      await until(() => !page.waiting().length)
      continue
    }
    if (way === "reload") {
      await page.close()
      page = open(() => token)
    }
    await (event ? page.save(event) : vote()).catch((error) => errors.push(error.message))
  }
  return { errors, left: new Ballot(page, user).left(poll) }
}

process.stdout.write(JSON.stringify(await Promise.all(visits.map(visit))), () => process.exit())
