/** The answer of GET /polls/SHOW/POLL. */
export interface Poll {
  show: string
  poll: string
  /** Empty if none is declared. Like `choices`, it is also empty before the opening, unless the poll has `preview`. */
  question: string
  /** In the declared order. A vote has `choice`, and viewers read `label`. */
  choices: { choice: string; label: string }[]
  /** "closing" is the grace period, in which votes on their way still count. */
  state: "unopened" | "open" | "closing" | "closed" | "final"
  final: boolean
  /** A rehearsal is never final. When the show goes on air, the next round follows. Collectors before 0.13.0 omit it. */
  rehearsal?: boolean
  /** The round, from 1. Collectors before 0.5.0 omit it. */
  round?: number
  /** The first round whose votes count. Below `round` if the opening was set back into an earlier one. Since 0.13.0. */
  first_round?: number
  /** Grows with each correction of the window and each new round. Collectors before 0.5.0 omit it. */
  revision?: number
  /** Collectors before 0.7.0 omit it, which means 1. */
  votes_per_viewer?: number
  opened_ms: number | null
  closed_ms: number | null
  /** Choice → votes; null while the counts are secret or unknown. */
  votes: Record<string, number> | null
  /** The time since the collector's host has read this from the stores. */
  age_ms: number
  /** The collector's time when it answered. Collectors before 0.13.0 omit it. */
  now_ms?: number
}

export interface FollowOptions {
  /** A read token from `primetime poll token`, which also shows secret counts. Never give it to viewers. */
  token?: string
  /** The mean time between requests: 2000 when left out. */
  everyMs?: number
  /** Goes on after a final result, to see the next round. */
  allRounds?: boolean
  /** Called with the reason of each failed request. The next one follows by itself. */
  onTrouble?: (reason: string) => void
}

/** Calls `onPoll` with each answer until the result is final. The state goes back only with a new `revision`. Returns a function that stops it. */
export declare function followPoll(
  collectors: string | readonly string[],
  show: string,
  poll: string,
  onPoll: (poll: Poll) => void,
  options?: FollowOptions,
): () => void
