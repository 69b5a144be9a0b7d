import type { PrimetimeClient } from "./primetime-client.js"
import type { Poll } from "./primetime-polls.js"

/** The latest answer of `followPoll`. With one vote for each viewer, `show` and `poll` are enough. */
export type BallotPoll = Pick<Poll, "show" | "poll"> & Partial<Poll>

export interface VoteOptions {
  /** The place to fill or change, from 1. When left out: the first free one, or the only one. */
  place?: number
  /** The position in the show: 0 when left out. It is raised to that of the vote which this one replaces. */
  posMs?: number
}

/**
 * - "waiting": not confirmed yet. The client sends it, or the poll's answer is too old to show that it came in time.
 * - "saved": it came in time, and counts.
 * - "replaced": a later vote in its place counts.
 * - "late", "early": it came after the closing, or it is from before the opening or from an earlier round.
 * - "unverified", "refused": it had no valid token, or it was not accepted.
 * - "unknown": it may count. A request for it, or for the vote that replaces it, got no answer before the closing.
 */
export type VoteState = "waiting" | "saved" | "replaced" | "late" | "early" | "unverified" | "refused" | "unknown"

export interface Vote {
  id: string
  place: number
  choice: string
  state: VoteState
}

export interface BallotStatus {
  /** The vote to tell the viewer about: the last one, unless another place has one in trouble. Null before the first. */
  vote: Vote | null
  /** The choice of the earlier vote that counts if `vote` does not, or null. */
  instead: string | null
  /** The choice that is known to count in each place, or null. */
  counted: (string | null)[]
}

/** A viewer's votes in all polls. They stay in the client's storage for 30 days, as `PREFIX-vote:ID`. */
export declare class Ballot {
  constructor(client: PrimetimeClient, user: string)
  /**
   * Saves a vote, and settles like the client's `save`. A parked vote gives its place back.
   * Rejects with a RangeError, and sends nothing, if no vote is left or the poll has no such place or choice.
   * A new round frees all places, and a corrected opening those of early votes. Unused places are then taken first.
   */
  vote(poll: BallotPoll, choice: string | number, options?: VoteOptions): Promise<string>
  /** Each vote from this browser, oldest first. A corrected time or a new round can change any state. */
  votes(poll: BallotPoll): Vote[]
  /** What a page tells the viewer. Draw it after each answer of `followPoll`, and when `vote` begins and ends. */
  status(poll: BallotPoll): BallotStatus
  /** The choice in each place, or null for a free one. Votes that may still count are included. */
  choices(poll: BallotPoll): (string | null)[]
  /** The number of free places. */
  left(poll: BallotPoll): number
}
