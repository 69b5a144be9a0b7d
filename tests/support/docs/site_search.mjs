// node site_search.mjs SITE QUERY...: prints the locations that each query finds, best first, as JSON.
import { readFileSync } from "node:fs"
import { pathToFileURL } from "node:url"

const [site, ...queries] = process.argv.slice(2)
const { createSearch } = await import(pathToFileURL(`${site}/assets/search.js`))
const search = createSearch(JSON.parse(readFileSync(`${site}/search.json`, "utf8")).items)
const locations = (query) => search(query).map((section) => section.location)
console.log(JSON.stringify(Object.fromEntries(queries.map((query) => [query, locations(query)]))))
