// Lets the voting page listen to the demo's clip, and opens each of its questions at its position.

import { ShowClock } from "/primetime-signal.js"
import { t } from "/texts.js"

const panel = element("footer", { id: "follow" })
const button = element("button", { id: "listen", type: "button", textContent: t("vote.listen") })
const status = element("span", { id: "listening" })
let clip = null
let clock = null
let question = null
let cancels = []

document.head.append(element("link", { rel: "stylesheet", href: "/follow.css" }))
panel.setAttribute("aria-live", "polite")
panel.append(button, status)
document.body.append(panel)
button.addEventListener("click", toggle)
load()

export const clipQuestion = () => question

// The position for a vote on the open question, or null without one.
export const questionPosition = () => question && clock.stamp({ type: "vote", data: { poll: question.poll } }).pos_ms

function element(tag, properties) {
  return Object.assign(document.createElement(tag), properties)
}

async function load() {
  button.disabled = true
  try {
    clip = await (await fetch("/questions")).json()
  } catch {
    return setTimeout(load, 1500)
  }
  clock = new ShowClock([{ show: clip.show, fromMs: clip.from_ms, toMs: clip.to_ms }])
  clock.addEventListener("change", follow)
  button.disabled = !isSecureContext && !clip.secure_url
  if (!isSecureContext) {
    status.textContent = t(clip.secure_url ? "vote.needs_https" : "vote.no_https")
  }
}

function toggle() {
  if (!isSecureContext) document.dispatchEvent(new CustomEvent("move", { detail: clip.secure_url }))
  else if (clock.state !== "off") clock.stop()
  else clock.listen().catch(() => (status.textContent = t("vote.no_microphone")))
}

// A cue fires once, so all are set again after a jump: the presenter may play the clip a second time.
function follow() {
  status.textContent = clock.state === "off" ? "" : t(`vote.${clock.state}`)
  button.textContent = t(clock.state === "off" ? "vote.listen" : "vote.stop")
  for (const cancel of cancels) cancel()
  const positions = [clip.from_ms, ...clip.questions.map(({ pos_ms }) => pos_ms), clip.to_ms]
  cancels = positions.map((posMs) => clock.at(clip.show, posMs, show))
}

function show({ pos_ms: posMs }) {
  const open = (posMs < clip.to_ms && clip.questions.filter(({ pos_ms }) => pos_ms <= posMs).pop()) || null
  if (open === question) return
  question = open
  document.dispatchEvent(new Event("question"))
}
