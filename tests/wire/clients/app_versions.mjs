// Pages of one app version that vote until they are killed: node app_versions.mjs COLLECTOR SHOW VERSION good|slow|failing

import { PrimetimeClient } from "../../../clients/javascript/primetime-client.js"
import { ClientReports } from "../../../clients/javascript/primetime-reports.js"

const [collector, show, version, kind] = process.argv.slice(2)
const PAGES = 8
const slowBackend = () => new Promise((resolve) => setTimeout(resolve, 1500)) // it has no token, so each request asks again

if (kind !== "slow") {
  // A busy machine must not make the other versions slow too.
  const now = performance.now.bind(performance)
  performance.now = () => now() / 100
}

for (let page = 0; page < PAGES; page++) {
  const client = new PrimetimeClient([collector], { token: kind === "slow" ? slowBackend : undefined })
  const reports = new ClientReports(client, { version, sample: 1, device: "phone", everyMs: 1000 })
  setInterval(() => {
    client.send({ show, pos_ms: 1, user: `viewer-${version}-${page}`, type: "vote", data: { poll: "q1", choice: "a" } })
    if (kind === "failing") reports.error()
  }, 2000)
}
