// Plays the demo's clip from the dialog with the QR code, and shows the question that phones have open meanwhile.

import { readStored } from "/storage.js"
import { t } from "/texts.js"

const screen = document.getElementById("code")
const button = Object.assign(document.createElement("button"), { id: "clip", type: "button", textContent: t("clip.play") })
const status = Object.assign(document.createElement("span"), { id: "clip-status", role: "status" })
screen.querySelector("footer").append(button, status)

let context = null // while the clip loads or plays

button.addEventListener("click", () => {
  if (context) return stop()
  const own = (context = new AudioContext())
  button.textContent = t("clip.stop")
  status.textContent = t("clip.generating")
  play(own).catch((error) => context === own && stop(t("live.error", { error: error.message })))
})

async function play(own) {
  const clip = await (await fetch("/questions")).json()
  const response = await fetch("/clip.wav", { headers: { Authorization: `Bearer ${readStored("sessionStorage", "token")}` } })
  if (!response.ok) throw new Error(await response.text())
  const source = new AudioBufferSourceNode(own, { buffer: await own.decodeAudioData(await response.arrayBuffer()) })
  if (context !== own) return
  source.connect(own.destination)
  source.onended = () => context === own && stop()
  const startS = own.currentTime
  source.start(startS)
  while (context === own) {
    const posMs = clip.from_ms + 1000 * (own.currentTime - startS)
    const question = clip.questions.filter(({ pos_ms }) => pos_ms <= posMs).pop()
    const text = question?.text ?? t("clip.playing")
    screen.dataset.clipPoll = question?.poll ?? ""
    if (status.textContent !== text) status.textContent = text
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

function stop(text = "") {
  screen.dataset.clipPoll = ""
  context.close()
  context = null
  button.textContent = t("clip.play")
  status.textContent = text
}
