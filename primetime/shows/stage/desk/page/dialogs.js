// The two questions to a producer: the page's own before an order, and a guard's during one.

import { nearest, now } from "./clock.js"
import { fit } from "./dom.js"
import { titleOf } from "./poll.js"
import { byId, t, text } from "./texts.js"

const SETTLE_MS = 700 // a dialog takes no answer so soon, or a double tap could give it
const options = byId("options")

function open(name) {
  const dialog = byId(name)
  dialog.classList.add("settling")
  byId(`${name}-yes`).disabled = true
  clearTimeout(dialog.timer)
  dialog.timer = setTimeout(() => {
    dialog.classList.remove("settling")
    byId(`${name}-yes`).disabled = false
  }, SETTLE_MS)
  if (!dialog.open) dialog.showModal()
}

// Each option begins with its default, so that none is left from another poll.
export function openConfirmation(poll, action, hasShowBegun) {
  fit(byId("confirm-title"), titleOf(poll))
  text("confirm-text", t(confirmationKey(poll, action, hasShowBegun)))
  text("confirm-yes", t(`desk.${action}`))
  options.reset()
  options.elements.after.disabled = false
  for (const label of options.querySelectorAll("label")) label.hidden = !label.dataset.for.split(" ").includes(action)
  open("confirm")
}

function confirmationKey(poll, action, hasShowBegun) {
  if (!hasShowBegun && action === "open") return "desk.confirm_open_early"
  if (poll.is_rehearsal && action === "close") return "desk.confirm_close_rehearsal"
  if (poll.is_rehearsal && ["result", "finalize"].includes(action)) return "desk.confirm_result_rehearsal"
  return `desk.confirm_${action}`
}

export function chosenOptions(action) {
  const { lasts, grace, after, at } = options.elements
  if (action === "close") return { grace_s: Number(grace.value) }
  if (action === "timer") return { at_ms: at.value ? nearest(at.value) : Math.round(now()) + 1000 * after.value }
  return ["open", "again"].includes(action) ? { lasts_s: Number(lasts.value) } : {}
}

export function openQuestion({ topic }, poll) {
  fit(byId("question-poll"), titleOf(poll))
  const isCounted = topic === "new_round" && poll.total
  text("question-text", isCounted ? t("desk.ask_new_round_votes", { count: poll.total }) : t(`desk.ask_${topic}`))
  open("question")
}

// The second click of a double click presses nothing: neither in a dialog that the first has opened, nor behind one
// that it has closed. The same holds for a key that is held down.
function ignore(event) {
  event.preventDefault()
  event.stopPropagation()
}
addEventListener("click", (event) => event.target.closest("button") && (event.detail > 1 || event.target.closest(".settling")) && ignore(event), true)
addEventListener("keydown", (event) => event.repeat && event.target.closest("button") && event.key !== "Tab" && ignore(event), true)
options.addEventListener("submit", ignore)
options.addEventListener("input", () => (options.elements.after.disabled = Boolean(options.elements.at.value)))
