// Sends each of `votes` from a client of its own, and ends when all are acknowledged. The input is JSON.

import { readFileSync } from "node:fs"
import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"
import { viewerToken } from "../../../clients/javascript/primetime-token.js"

const { url, key, show, poll, votes } = JSON.parse(readFileSync(0, "utf8"))

await Promise.all(
  votes.map(async ({ user, choice, has_token }, place) => {
    await new Promise((resolve) => setTimeout(resolve, 20 * place))
    const client = new PrimetimeClient([url], has_token ? { token: async () => viewerToken(key, show, user) } : {})
    const watch = setInterval(() => console.error(`${user}: ${client.trouble}`), 30000)
    await client.save({ show, pos_ms: place, user, type: "vote", data: { poll, choice } })
    clearInterval(watch)
    await client.close()
  }),
)
process.exit()
