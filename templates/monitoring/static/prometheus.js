// Managed by primetime (roles/monitoring); edits are lost
// Requests to the Prometheus that serves the page. Times are in seconds since 1970.

const QUERY_TIMEOUT_S = 60;

/** The text at an address. Throws if there is none in time, or its status is an error. */
export async function load(address, timeoutS) {
  const response = await fetch(address, { cache: "no-store", signal: AbortSignal.timeout(timeoutS * 1000) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text.slice(0, 200)}`);
  return text;
}

/** The `data` of an answer of the API. */
export async function ask(path, parameters = {}, timeoutS = QUERY_TIMEOUT_S) {
  const text = await load(`${PATH_PREFIX}/api/v1/${path}?${new URLSearchParams(parameters)}`, timeoutS);
  return JSON.parse(text).data;
}

/** The seconds between two scrapes. */
export async function scrapeInterval() {
  const { yaml } = await ask("status/config");
  const [, minutes, seconds] = yaml.match(/scrape_interval: (?:(\d+)m(?!s))?(?:(\d+)s)?/);
  return 60 * Number(minutes ?? 0) + Number(seconds ?? 0) || 5;
}
