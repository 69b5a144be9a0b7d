// Listens to the show, opens the quiz at its position, and offers clips.

import { PrimetimeClient } from "./primetime-client.js"
import { ShowClock } from "./primetime-signal.js"
import { Ballot } from "./primetime-votes.js"
import { button, element } from "./elements.js"
import { openQuiz } from "./quiz.js"
import { followLogin } from "./session.js"

const HEARING = {
  off: "The question opens when your TV asks it. No sound leaves this phone.",
  searching: "Listening for the show…",
  locked: "In sync with the show",
  holding: "Cannot hear the show. Turn it up, or move closer.",
}
const { user, show, collector, poll, atMs, lastsMs } = JSON.parse(element("settings").textContent)
const fetchAsViewer = followLogin(user, hasUnsentVote)
// With a prefix for each viewer, the next one on this phone does not send these events with the wrong token.
const client = new PrimetimeClient(collector, { token, prefix: `screen-${encodeURIComponent(user)}` })
const clock = new ShowClock([{ show, toMs: lastsMs }])
const ballot = new Ballot(client, user)
const asked = `asked:${JSON.stringify([user, show, poll])}`

client.keepWarm()
clock.at(show, atMs, ask)
clock.addEventListener("change", drawHearing)
drawHearing()
setInterval(drawPosition, 250)
element("listen").onclick = () => clock.listen().catch(() => (element("hearing").textContent = "The microphone is not available."))
element("skip").onclick = ask
element("refresh").onclick = suggest
for (const clip of element("clips").children) clip.onclick = () => openClip(clip.value, clip)
if (withStorage((storage) => storage.getItem(asked))) ask() // after a reload, or in a new tab

async function token() {
  const response = await fetchAsViewer("/token")
  return response.text()
}

function hasUnsentVote() {
  return ballot.votes({ show, poll }).some(({ state }) => state === "waiting")
}

function withStorage(use) {
  try {
    return use(localStorage)
  } catch {} // it is blocked or full
}

function drawHearing() {
  const isAsked = !element("quiz").hidden
  element("hearing").textContent = isAsked && clock.state === "off" ? "The microphone is off." : HEARING[clock.state]
  element("listen").hidden = clock.state !== "off"
}

function drawPosition() {
  const now = clock.now()
  element("position").textContent = now ? new Date(now.pos_ms).toISOString().slice(12, 19) : ""
}

function ask() {
  if (!element("quiz").hidden) return
  element("quiz").hidden = false
  element("skip").hidden = true
  withStorage((storage) => storage.setItem(asked, "yes"))
  drawHearing()
  // Votes have the question's position, so that a later one also wins from a phone that does not hear the show.
  openQuiz({ collector, show, name: poll, ballot, posMs: atMs })
}

// A real page also starts its player here.
async function openClip(item, clip) {
  clip.lastChild.textContent = "…"
  clip.lastChild.textContent = await client.save(clock.stamp({ user, type: "open", data: { item } })).then(() => "✓ opened", () => "not saved")
}

// Only on a tap: after each vote, the whole audience would ask the app at once.
async function suggest() {
  try {
    const response = await fetchAsViewer("/suggestions")
    const rows = (await response.json()).map(({ item, title, friends }) =>
      button(title, friends ? `${friends} ${friends === 1 ? "friend" : "friends"}` : "", (clip) => openClip(item, clip)))
    element("suggestions").replaceChildren(...(rows.length ? rows : ["Nothing yet. Look again after the show."]))
  } catch {
    element("suggestions").textContent = "Suggestions are not available now."
  }
}
