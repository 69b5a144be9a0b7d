// Draws what viewers felt: the time until an acknowledgement by app version, beside deploys, scaling and faults.

import { element } from "/map.js"
import { number, t } from "/texts.js"

const FELT_HEIGHT = 30
const SIGNS = { deploy: "▲", scaling: "◆", fault: "✕" }
const NAMED_MARKS = 3 // the latest; earlier ones are only drawn

export function showFelt(clients) {
  const section = document.getElementById("felt")
  const words = JSON.stringify(clients ?? null) // a session that an earlier version saved has none
  if (section.dataset.words === words) return
  section.dataset.words = words
  section.hidden = !clients
  document.body.classList.toggle("felt", Boolean(clients))
  if (!clients) return
  const { span_s, step_s, versions, devices, marks, trouble } = clients
  const part = (id) => document.getElementById(`felt-${id}`)
  section.classList.toggle("old", Boolean(trouble))
  const top = Math.max(1000, ...versions.flatMap(({ points }) => points.map(([, ms]) => ms)))
  const x = (seconds) => ((100 * seconds) / span_s).toFixed(2)
  const y = (ms) => (FELT_HEIGHT - 1 - ((FELT_HEIGHT - 2) * ms) / top).toFixed(2)
  ;[...part("lines").children].forEach((path, place) => {
    const points = versions[place]?.points ?? []
    // "h0" gives a single point its round cap
    const steps = points.map(([at, ms], index) => (index && at - points[index - 1][0] <= 3 * step_s ? `L${x(at)} ${y(ms)}` : `M${x(at)} ${y(ms)}h0`))
    path.setAttribute("d", steps.join(""))
  })
  part("marks").replaceChildren(...marks.map(({ from_s, to_s, kind, text }) => {
    const band = element("i", kind, element("b", "", SIGNS[kind]))
    Object.assign(band.style, { left: `${x(from_s)}%`, width: `${x(to_s - from_s)}%` })
    band.title = text
    return band
  }))
  part("scale").textContent = t("live.felt_scale", { minutes: span_s / 60, top: duration(top) })
  const named = marks.slice(-NAMED_MARKS).map(({ kind, text }) => `${SIGNS[kind]} ${text}`)
  part("named").textContent = part("named").title = trouble || named.join("  ")
  part("devices").textContent = part("devices").title = devices.map(([name, ms]) => `${name} ${duration(ms)}`).join(" · ")
  part("versions").replaceChildren(...versions.map(({ name, slow_ms, retries, refusals, errors }, place) => {
    const figures = [slow_ms === null ? "–" : duration(slow_ms), ...[retries, refusals, errors].map(number.format)]
    const version = element("td", "", element("i", `look-${place}`), name)
    version.title = name
    return element("tr", "", version, ...figures.map((figure) => element("td", "", figure)))
  }))
}

const duration = (ms) => (ms < 1000 ? `${number.format(ms)} ms` : `${number.format(Math.round(ms / 100) / 10)} s`)
