// The cluster's time in the show's zone. The clock of a tablet decides nothing.

import { element } from "./dom.js"
import { t } from "./texts.js"

const DAY_S = 86400
const TICK_MS = 100
const OF_DAY = { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" }
let aheadMs = 0 // of performance.now()
let formats = null // of the show's zone. They are costly to create

export const now = () => performance.now() + aheadMs

// An answer can only be late, so a small step back is the network's doing.
export function setClock(state) {
  const measuredMs = state.now_ms - performance.now()
  if (measuredMs > aheadMs || measuredMs < aheadMs - 1000) aheadMs = measuredMs
  if (formats?.zone !== state.zone) formats = formatsOf(state.zone)
}

function formatsOf(zone) {
  const format = (locale, style) => new Intl.DateTimeFormat(locale, { timeZone: zone ?? undefined, ...style }).format
  return {
    zone,
    timeOfDay: format("en-GB", OF_DAY),
    dayAndMinute: format(t("language.dates"), { weekday: "short", hour: "2-digit", minute: "2-digit" }),
    date: format(t("language.dates"), { day: "numeric", month: "short" }),
  }
}

const timeOfDay = (ms) => formats.timeOfDay(ms)

export const dayAndMinute = (ms) => formats.dayAndMinute(ms)

// A time of another day has its date.
export function moment(ms) {
  const date = formats.date(ms)
  return date === formats.date(now()) ? timeOfDay(ms) : `${date} ${timeOfDay(ms)}`
}

// The nearest instant with a time of day like "20:35" or "20:35:10".
export function nearest(typed) {
  const secondOf = (time) => time.split(":").reduce((sum, part, place) => sum + part * 60 ** (2 - place), 0)
  const presentMs = Math.floor(now() / 1000) * 1000
  const laterS = secondOf(typed) - secondOf(timeOfDay(presentMs))
  return presentMs + 1000 * (laterS - DAY_S * Math.round(laterS / DAY_S))
}

// An element that shows the time `since` or `until` an instant, or else the time of day.
export function timer(className, instant = {}) {
  const made = element("span", `ticking ${className}`)
  Object.assign(made.dataset, instant)
  tick(made)
  return made
}

export function length(seconds) {
  const twoDigits = (number) => String(Math.floor(number) % 60).padStart(2, "0")
  const minutes = seconds < 3600 ? Math.floor(seconds / 60) : `${Math.floor(seconds / 3600)}:${twoDigits(seconds / 60)}`
  return `${minutes}:${twoDigits(seconds)}`
}

function tick(place) {
  const { since, until } = place.dataset
  const seconds = until ? Math.ceil((until - now()) / 1000) : Math.floor((now() - since) / 1000)
  const words = since || until ? length(Math.max(0, seconds)) : timeOfDay(now())
  if (place.textContent !== words) place.textContent = words
  place.classList.toggle("soon", Boolean(until) && seconds <= 10)
}

setInterval(() => document.querySelectorAll(".ticking").forEach(tick), TICK_MS)
