// Managed by primetime (roles/monitoring); edits are lost
// Numbers and times as the pages print them. Times are those of the browser's time zone.

const CLOCK = { hour: "2-digit", minute: "2-digit" };
const DAY = { weekday: "short", day: "numeric", month: "short" };
const PREFIXES = ["", "k", "M", "G", "T"];

export function clock(at, more = {}) {
  return new Date(at * 1000).toLocaleString("en-GB", { ...CLOCK, ...more });
}

export function exactClock(at) {
  return clock(at, { second: "2-digit", timeZoneName: "short" });
}

/** The time, with its day unless that is today. */
export function dayAndClock(at, now) {
  const isToday = new Date(at * 1000).toDateString() === new Date(now * 1000).toDateString();
  return clock(at, isToday ? {} : DAY);
}

/** A value with three digits and its unit's symbol: 1.25 GB, 250 ms, 42k/s. */
export function quantity(value, unit) {
  const rounded = (number) => Number(number.toPrecision(3));
  if (value === 0) return "0";
  if (unit === "seconds") return Math.abs(value) < 1 ? `${rounded(value * 1000)} ms` : `${rounded(value)} s`;
  if (unit.startsWith("%")) return `${rounded(value)} %`;
  const perSecond = unit.endsWith("per second") ? "/s" : "";
  if (unit.startsWith("ms")) return `${rounded(value)} ms${perSecond}`;
  const thousands = Math.floor(Math.log10(Math.abs(rounded(value))) / 3);
  const power = Math.max(0, Math.min(thousands, PREFIXES.length - 1));
  const symbol = unit.startsWith("bytes") ? ` ${PREFIXES[power]}B` : PREFIXES[power];
  return `${rounded(value / 1000 ** power)}${symbol}${perSecond}`;
}
