// Ranks the manual's sections for a question. The theme's own search finds a section only if it has every word.
import MiniSearch from "./minisearch.js"
import { stemmer } from "./stemmer.js"

const WEIGHTS = { title: 3, path: 2 }

// `sections` are the items of the site's search.json. The returned function gives the best section of each page.
export function createSearch(sections) {
  const index = new MiniSearch({
    fields: ["title", "text", "path"],
    stringifyField: (value) => String(value).replace(/<[^>]+>/g, " "),
    processTerm: (word) => stemmer(word.toLowerCase()),
  })
  index.addAll(sections.map((section, id) => ({ id, ...section })))
  return (question) => {
    const found = index.search(question, { boost: WEIGHTS }).map(({ id }) => sections[id])
    const pages = Map.groupBy(found, (section) => section.location.split("#")[0])
    return [...pages.values()].map(([best]) => best)
  }
}
