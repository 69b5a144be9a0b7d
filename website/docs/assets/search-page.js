// Lists the sections that answer the question in the address.
import { createSearch } from "./search.js"

const SHOWN = 15
const EXCERPT_CHARACTERS = 240

const plain = (html) => new DOMParser().parseFromString(html, "text/html").body.textContent

function row(section) {
  const link = document.createElement("a")
  link.href = section.location
  link.textContent = [...new Set([...section.path, section.title])].map(plain).join(" › ")
  const text = plain(section.text)
  const excerpt = document.createElement("p")
  excerpt.textContent = text.length > EXCERPT_CHARACTERS ? `${text.slice(0, EXCERPT_CHARACTERS)} …` : text
  const item = document.createElement("li")
  item.append(link, excerpt)
  return item
}

const question = new URLSearchParams(location.search).get("q") ?? ""
document.querySelector(".site-search input").value = question
const answer = await fetch("search.json")
const { items } = await answer.json()
const found = createSearch(items)(question)
const status = document.querySelector("#status")
status.textContent = found.length ? `These pages fit "${question}" best.` : "No page has one of these words."
document.querySelector("#results").append(...found.slice(0, SHOWN).map(row))
