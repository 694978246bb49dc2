/**
 * The change feed of a key range. It merges the changes of all regions in the range into one order, by version and then
 * by key. The changes of a transaction are therefore consecutive, even across regions, but a batch may end in the
 * middle of them.
 *
 * The only state is the position up to which all changes have been delivered. Every request names that position, so any
 * leader can serve it, and the feed continues through failovers, splits and merges.
 *
 * A range within one region is followed with a simple long poll. A range that spans regions advances in rounds:
 *
 *   1. The feed long-polls every region until one reports changes. That region's resolved timestamp (`closed` in its
 *      response) becomes the goal of the round.
 *   2. The feed requests the changes up to the goal from all regions. Each region then accepts no more writes at or
 *      below the goal.
 *   3. The feed merges the pages, and delivers the changes up to the lowest position that all regions have reached. It
 *      fetches more pages until that position is the goal.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { hasCode } from '../../../base/errors.js';
import type { RowRange, UserRange } from '../../../base/key-range.js';
import {
  type ChangedRow,
  type ChangePosition,
  type ChangesCall,
  type ChangesResult,
  OLDEST_KEPT,
} from '../../../cluster/rpc/messages/changes.js';
import type { Caller } from '../../../cluster/rpc/net/caller.js';
import { lockOf } from '../routing/lock-resolver.js';
import { noRoute, type Routes } from '../routing/routes.js';
import type { Watcher, WatchCalls } from './watch-calls.js';

/** Consecutive changes in the order of the feed. */
export interface ChangeBatch {
  readonly rows: readonly ChangedRow[];
  /** The position of the feed after this batch. */
  readonly to: ChangePosition;
}

/** A part of the watched range, with the position up to which its changes have been delivered. */
export interface Part extends UserRange {
  readonly after: ChangePosition;
}

export interface RegionPart extends Part {
  readonly regionId: number;
}

/** The version after which a region's changes are reported to a new watcher. */
interface Beginning {
  readonly version: number;
  /**
   * No region of the watch may begin later than this version. It lies below every lock and change that this region has
   * had since the watch began. It is Infinity if the region imposes no limit.
   */
  readonly limit: number;
}

/** The state of a long poll that returns when its region has changes. */
interface LongPoll {
  answer: ChangesResult | undefined;
  error: unknown;
  isOver: boolean;
}

/** One page of a region's changes up to the goal of a round. */
interface Page {
  readonly part: RegionPart;
  readonly rows: readonly ChangedRow[];
  readonly to: ChangePosition;
}

/** An idle feed advances its position at this interval, so that the position does not fall behind the safe point. */
const IDLE_MS = 60_000;
/**
 * The pause after a round, per region, if there are more than FEW_REGIONS. Every round sends a request to each of them.
 */
const PACE_MS = 1;
const FEW_REGIONS = 10;

export class RangeFeed {
  readonly #calls: WatchCalls;
  readonly #watcher: Watcher;
  readonly #range: RowRange;
  /** The parts of the range in key order. The list is empty until the starting position is known. */
  #parts: readonly Part[] = [];
  /**
   * The long polls by `nameOf` their part. A poll can outlive a round, so its response may report changes that are
   * already delivered.
   */
  readonly #polls = new Map<string, LongPoll>();
  #onPollEnd: () => void = () => undefined;
  /** The monotonic time at which the position last advanced. */
  #movedMs: number;
  /** Finds the starting position again. It is set only while the feed stands at a guessed start. */
  #beginAgain: (() => Promise<void>) | undefined;

  constructor(calls: WatchCalls, watcher: Watcher, range: RowRange) {
    this.#calls = calls;
    this.#watcher = watcher;
    this.#range = range;
    this.#movedMs = calls.nowMs;
  }

  /** Starts the feed after a position, which applies to all regions of the range. */
  beginAt(after: ChangePosition): void {
    const { start, end } = this.#range;
    this.#parts = [{ start, end, after }];
  }

  /**
   * Starts the feed with the writes since the monotonic time `sinceMs`. That time is converted to the clock of each
   * connected node once, so that retries ask for the same instant.
   * @throws (rejects) errors that a retry cannot fix
   */
  beginNow(sinceMs: number): Promise<void> {
    return this.#begin(sinceMs, this.#calls.nodes.clocksAt(sinceMs));
  }

  async #begin(sinceMs: number, clocks: ReadonlyMap<Caller, number>): Promise<void> {
    const { start, end } = this.#range;
    const nowhere = { version: 0, key: undefined };
    for (;;) {
      try {
        const regions = cutAtRegions(this.#calls.nodes.routes, [{ start, end, after: nowhere }]);
        const fetch = (upTo: number): Promise<ChangesResult[]> =>
          this.#fetchBeginnings(regions, { sinceMs, upTo }, clocks);
        const answers = await fetch(0);
        this.#parts = firstParts(regions, await replaceGuesses(answers, () => fetch(OLDEST_KEPT)));
        this.#beginAgain = answers.some(isGuess) ? () => this.#begin(sinceMs, clocks) : undefined;
        return;
      } catch (error) {
        await this.#calls.recover(error);
      }
    }
  }

  /**
   * Prepares a retry. A guessed start is a safe point, so the next step of that safe point passes it, although the
   * history since the call is still kept. A feed that has not moved yet therefore asks for its start again.
   * @throws (rejects) errors that a retry cannot fix
   */
  async #recover(error: unknown): Promise<void> {
    if (this.#beginAgain === undefined || !hasCode(error, 'NOKV_HISTORY_GONE')) return this.#calls.recover(error);
    const refused = lowestVersionOf(this.#parts);
    await this.#beginAgain();
    if (lowestVersionOf(this.#parts) <= refused) throw error;
    this.#polls.clear();
  }

  /**
   * Asks each region which version it had at `sinceMs`. In these responses, `closed` is not the resolved timestamp. It
   * equals `to.version` if the region imposes no limit, is 0 if the version is a guess, and is otherwise the `limit` of
   * the Beginning.
   */
  #fetchBeginnings(
    regions: readonly RegionPart[],
    fields: Pick<ChangesCall, 'sinceMs' | 'upTo'>,
    clocks: ReadonlyMap<Caller, number>,
  ): Promise<ChangesResult[]> {
    const { family } = this.#range;
    const common = { family, after: undefined, ...fields, waitMs: 0, bytesMax: 0 };
    const ask = ({ regionId, start, end }: RegionPart): Promise<ChangesResult> =>
      this.#calls.fetch(this.#watcher, regionId, { ...common, start, end }, clocks);
    return Promise.all(regions.map(ask));
  }

  /** The position of the feed, or undefined while its parts are at different positions. */
  get position(): ChangePosition | undefined {
    const [first] = this.#parts;
    return this.#parts.length === 1 ? first?.after : undefined;
  }

  /**
   * Yields the batches of the feed. A batch may be empty. After an error, `recover` resolves the blocking lock or
   * refreshes the routes, and the feed continues from its position. `onLock` is called each time that a lock holds the
   * feed up.
   * @throws (rejects) errors that a retry cannot fix
   */
  async *batches(onLock?: (parts: readonly Part[], startTs: number) => void): AsyncGenerator<ChangeBatch, never, void> {
    for (;;) {
      try {
        const parts = cutAtRegions(this.#calls.nodes.routes, this.#parts);
        if (parts.length === 1) yield await this.#follow(parts[0] as RegionPart);
        else yield* this.#round(parts);
      } catch (error) {
        const lock = lockOf(error);
        if (lock !== undefined) onLock?.(this.#parts, lock.transaction.startTs);
        await this.#recover(error);
      }
    }
  }

  /**
   * Fetches the next batch when the whole range lies in one region, whose own order is then the order of the feed. An
   * idle feed asks for all changes up to a recent timestamp from PD (`present`, 0 if there is none), which advances its
   * position.
   */
  async #follow(part: RegionPart): Promise<ChangeBatch> {
    const waitMs = this.#calls.waitMs();
    const present = this.#isIdle ? await this.#calls.present() : 0;
    const upTo = present > part.after.version ? present : 0;
    const { rows, to } = await this.#fetch(part, upTo, waitMs, this.#calls.pageBytes(1));
    if (rows.length > 0 || upTo > 0) this.#movedMs = this.#calls.nowMs;
    this.#advance(to);
    return { rows, to };
  }

  get #isIdle(): boolean {
    return this.#calls.nowMs - this.#movedMs > IDLE_MS;
  }

  /**
   * Requests the changes after the part's position. With `upTo` 0, the region long-polls for any change. With
   * `bytesMax` 0, the response has no rows, and only shows whether changes exist.
   */
  #fetch(part: RegionPart, upTo: number, waitMs: number, bytesMax: number): Promise<ChangesResult> {
    const { regionId, start, end, after } = part;
    const { family } = this.#range;
    const call = { family, start, end, after, sinceMs: 0, upTo, waitMs, bytesMax };
    return this.#calls.fetch(this.#watcher, regionId, call);
  }

  /** Moves every part that is behind `to` forward. Once no part is ahead of `to`, the parts collapse into one. */
  #advance(to: ChangePosition): void {
    const { start, end } = this.#range;
    this.#beginAgain = undefined;
    const isPast = this.#parts.every(({ after }) => comparePositions(after, to) <= 0);
    this.#parts = isPast
      ? [{ start, end, after: to }]
      : this.#parts.map((part) => (comparePositions(part.after, to) < 0 ? { ...part, after: to } : part));
  }

  /**
   * Runs one round. After `beginNow`, the parts may be at different positions. The round then skips the long polls, and
   * brings all parts to the highest version among them.
   */
  async *#round(parts: readonly RegionPart[]): AsyncGenerator<ChangeBatch, void, void> {
    const isSame = parts.every(({ after }) => comparePositions(after, (parts[0] as Part).after) === 0);
    const goal = isSame ? await this.#awaitGoal(parts) : Math.max(...parts.map(({ after }) => after.version));
    const bytesMax = this.#calls.pageBytes(parts.length);
    const load = async (part: RegionPart): Promise<Page> => {
      if (part.after.key === undefined && part.after.version >= goal) {
        return { part, rows: [], to: part.after };
      }
      const { rows, to } = await this.#fetch(part, goal, this.#calls.waitMs(), bytesMax);
      return { part, rows, to };
    };
    let pages = await Promise.all(parts.map(load));
    for (;;) {
      const to = pages.map((page) => page.to).reduce((a, b) => (comparePositions(a, b) <= 0 ? a : b));
      const isDue = (row: ChangedRow): boolean => comparePositions(row, to) <= 0;
      const rows = pages.flatMap((page) => page.rows.filter(isDue));
      rows.sort(comparePositions);
      this.#advance(to);
      yield { rows, to };
      if (to.key === undefined && to.version >= goal) break;
      const next = async (page: Page): Promise<Page> => {
        const left = page.rows.filter((row) => !isDue(row));
        if (comparePositions(page.to, to) > 0) return { ...page, rows: left };
        return load({ ...page.part, after: page.to });
      };
      pages = await Promise.all(pages.map(next));
    }
    this.#movedMs = this.#calls.nowMs;
    if (parts.length > FEW_REGIONS) await this.#calls.sleep(PACE_MS * parts.length);
  }

  /**
   * Long-polls the regions until one has changes, or until the feed is idle. Resolves to the goal of the next round. A
   * poll returns no rows, so its `to` stops short of `closed` if the region has changes.
   */
  async #awaitGoal(parts: readonly RegionPart[]): Promise<number> {
    const byName = new Map(parts.map((part) => [nameOf(part), part]));
    for (const name of this.#polls.keys()) if (!byName.has(name)) this.#polls.delete(name);
    for (;;) {
      // The listener is set before the responses are checked, because more of them may arrive while PD is asked for the
      // time below.
      const answered = new Promise<void>((resolve) => {
        this.#onPollEnd = resolve;
      });
      let goal = 0;
      for (const [name, part] of byName) {
        const poll = this.#polls.get(name);
        if (poll?.isOver === false) continue;
        this.#polls.delete(name);
        if (poll?.answer === undefined) {
          if (poll !== undefined) throw poll.error;
          this.#startPoll(name, part, parts.length);
          continue;
        }
        const { to, closed } = poll.answer;
        const hasChanges = to.key !== undefined || to.version < closed;
        if (hasChanges && comparePositions(part.after, { version: closed, key: undefined }) < 0) {
          goal = Math.max(goal, closed);
        } else {
          this.#startPoll(name, part, parts.length);
        }
      }
      if (goal === 0 && this.#isIdle) goal = await this.#calls.present();
      if (goal > 0) return goal;
      await answered;
    }
  }

  #startPoll(name: string, part: RegionPart, regions: number): void {
    const poll: LongPoll = { answer: undefined, error: undefined, isOver: false };
    this.#polls.set(name, poll);
    this.#fetch(part, 0, this.#calls.waitMs(regions), 0)
      .then(
        (answer) => {
          poll.answer = answer;
        },
        (error: unknown) => {
          poll.error = error;
        },
      )
      .finally(() => {
        poll.isOver = true;
        this.#onPollEnd();
      });
  }
}

/**
 * Cuts the parts at the region boundaries. While no routes are known, the parts get region id 0, which lets the store
 * find the region.
 * @throws NokvError NOKV_EPOCH if the cached routes have a gap
 */
export function cutAtRegions(routes: Routes, parts: readonly Part[]): RegionPart[] {
  if (routes.list.length === 0) return parts.map((part) => ({ ...part, regionId: 0 }));
  return parts.flatMap(({ start, end, after }) => {
    const found: RegionPart[] = [];
    for (let from = start; ;) {
      const route = routes.find(from);
      if (route === undefined) throw noRoute('watch');
      const isLast = route.end === undefined || (end !== undefined && compareArrays(route.end, end) >= 0);
      const { regionId } = route;
      found.push({ regionId, start: from, end: isLast ? end : route.end, after });
      if (isLast) return found;
      from = route.end;
    }
  });
}

const isGuess = ({ to, closed }: ChangesResult): boolean => closed === 0 && to.version > 0;

const lowestVersionOf = (parts: readonly Part[]): number =>
  parts.reduce((least, { after }) => Math.min(least, after.version), Infinity);

/**
 * A replica that started after the call of `watch` can only guess its starting version, and names the oldest version
 * that it keeps. The other regions must go back as far, or the transactions in between would be reported in part. Safe
 * points differ between regions, so the guess is replaced by the oldest version that all of them keep.
 */
async function replaceGuesses(
  answers: readonly ChangesResult[],
  fetchOldest: () => Promise<ChangesResult[]>,
): Promise<readonly Beginning[]> {
  const beginnings = answers.map(({ to: { version }, closed }) => {
    return { version, limit: closed === version || answers.length === 1 ? Infinity : closed };
  });
  if (answers.length === 1 || !answers.some(isGuess)) return beginnings;
  const oldest = await fetchOldest();
  const version = oldest.reduce((most, { to }) => Math.max(most, to.version), 0);
  return beginnings.map((one, i) => (isGuess(answers[i] as ChangesResult) ? { version, limit: version } : one));
}

/**
 * Returns the starting position of each region. Each starts at its own version. A transaction that is committed in one
 * region and still locked in another would lie on both sides of the start, so all regions start before such
 * transactions.
 */
function firstParts(regions: readonly Part[], beginnings: readonly Beginning[]): Part[] {
  const latest = beginnings.reduce((least, { limit }) => Math.min(least, limit), Infinity);
  return regions.map(({ start, end }, i) => {
    const version = Math.min(latest, (beginnings[i] as Beginning).version);
    return { start, end, after: { version, key: undefined } };
  });
}

/** Negative if `a` comes first. A position without a key comes after all changes of its version. */
function comparePositions(a: ChangePosition, b: ChangePosition): number {
  if (a.version !== b.version) return a.version - b.version;
  if (a.key === undefined || b.key === undefined) {
    return Number(a.key === undefined) - Number(b.key === undefined);
  }
  return compareArrays(a.key, b.key);
}

const hex = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString('hex');

/** The key of a part in `#polls`. A split or merge changes it, so the polls of the old ranges are discarded. */
const nameOf = ({ regionId, start, end }: RegionPart): string => `${regionId} ${hex(start)} ${hex(end)}`;
