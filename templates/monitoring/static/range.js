// Managed by primetime (roles/monitoring); edits are lost
// The time that the graphs show, from `range` in the address: show, last-week, a length such as 1h, or a broadcast.

import { dayAndClock } from "./format.js";
import { ask } from "./prometheus.js";

const UNITS_S = { m: 60, h: 3600, d: 86400 };
const WEEK_S = 7 * UNITS_S.d;
const BEFORE_SHOW_S = 300;
const SHORTEST_S = 900;
const BEGINS = "primetime_show_begins_timestamp_seconds";
const PAST = "[15d:2m]"; // the default retention

let ended; // The broadcasts that had ended when the page first needed them.

async function byShow(query) {
  const { result } = await ask("query", { query });
  return new Map(result.map(({ metric, value }) => [metric.show, Number(value[1])]));
}

/** The broadcasts that are on air or to come, the earliest first. */
async function currentBroadcasts() {
  const found = [...(await byShow(BEGINS))].map(([name, begins]) => ({ name, begins }));
  return found.sort((one, other) => one.begins - other.begins);
}

/** The broadcasts that have ended, the latest first. A broadcast has its metric until its overrun ends. */
async function endedBroadcasts(current) {
  const names = current.map((each) => each.name).join();
  if (ended?.names !== names) {
    const starts = await byShow(`max by (show) (last_over_time(${BEGINS}${PAST}))`);
    const ends = await byShow(`max by (show) (last_over_time(timestamp(${BEGINS})${PAST}))`);
    const all = [...starts].map(([name, begins]) => ({ name, begins, ends: ends.get(name) }));
    const over = all.filter((each) => each.ends > each.begins && !current.some(({ name }) => name === each.name));
    ended = { names, broadcasts: over.sort((one, other) => other.begins - one.begins) };
  }
  return ended.broadcasts;
}

function latest(seconds, now, note = "") {
  return { start: now - seconds, end: now, caption: `${note}since ${dayAndClock(now - seconds, now)}` };
}

function during({ name, begins, ends }, now) {
  const start = Math.min(begins - BEFORE_SHOW_S, (ends ?? now) - SHORTEST_S);
  const until = ends ? `until ${dayAndClock(ends, ends)}; the values above are those of now` : "until now";
  return { start, end: ends ?? now, caption: `${name}, ${dayAndClock(start, now)} ${until}` };
}

/** The broadcast that began nearest to a week before `show`, and at most a day from that. Its own series comes first. */
function weekBefore(show, broadcasts) {
  const series = ({ name }) => name?.replace(/-\d{8}$/, "");
  const distance = ({ begins }) => Math.abs(show.begins - WEEK_S - begins);
  const near = broadcasts.filter((each) => distance(each) < UNITS_S.d);
  near.sort((one, other) => distance(one) - distance(other));
  return near.find((each) => series(each) === series(show)) ?? near[0];
}

/** {start, end, caption} for the address' word. If there is no such show, the caption says so. */
export async function findRange(word, now) {
  const length = word.match(/^([1-9]\d{0,2})([mhd])$/);
  if (length) return latest(length[1] * UNITS_S[length[2]], now);
  const current = await currentBroadcasts();
  const begun = current.filter((each) => each.begins <= now);
  const onAir = word === "show" ? begun[0] : begun.find((each) => each.name === word);
  if (onAir) return during(onAir, now);
  if (word === "show") return latest(UNITS_S.h, now, "No scheduled show has begun: the last hour, ");
  const past = await endedBroadcasts(current);
  const named = past.find((each) => each.name === word);
  const found = word === "last-week" ? weekBefore(current[0] ?? { begins: now }, past) : named;
  const missing = word === "last-week" ? "from a week ago" : `named "${word}"`;
  return found ? during(found, now) : latest(UNITS_S.h, now, `Prometheus has no show ${missing}: the last hour, `);
}
