/**
 * The changes of a range of keys, in one order, whichever regions it lies in: by their versions, and by keys within one. So a transaction
 * over several regions comes in one piece.
 *
 * Only the place up to which all changes were handed on is kept. Each question names it, and whoever leads a region can answer. Where there
 * are several regions, one that has something sets a goal: the others say what they have up to that version, and write at none of these
 * any more.
 */
import { compareArrays } from '../../base/bytes.js';
import { NokvError } from '../../base/errors.js';
import type { ChangedRow, ChangePlace, ChangesResult } from '../../rpc/messages/changes.js';
import type { Caller } from '../../rpc/net/caller.js';
import type { Questioner, WatchCalls } from './watch-calls.js';

export interface FeedRange {
  readonly family: number;
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

/** Changes in order. */
export interface ChangeBatch {
  readonly rows: readonly ChangedRow[];
  /** All changes up to there were handed on with it. */
  readonly to: ChangePlace;
}

/** A part of the range, and how far it is. */
interface Part {
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
  readonly after: ChangePlace;
}

interface RegionPart extends Part {
  readonly regionId: number;
}

/** The version after which a region's changes are reported to a new watcher. */
interface Beginning {
  readonly version: number;
  /** No region of the watch may begin later than this version. */
  readonly limit: number;
}

/** A question that waits until a region has something. */
interface Waker {
  answer: ChangesResult | undefined;
  error: unknown;
  isOver: boolean;
}

/** What a region has up to the goal. */
interface Page {
  readonly part: RegionPart;
  readonly rows: readonly ChangedRow[];
  readonly to: ChangePlace;
}

/** Where nothing changes the place moves on so often: it must not become too old. */
const IDLE_MS = 60_000;
/** Between two rounds, for each region: all of them are asked in one. */
const PACE_MS = 1;
const FEW_REGIONS = 10;
/** A monotonic time before the start of every replica. */
const LONG_AGO_MS = -(2 ** 40);

export class RangeFeed {
  readonly #calls: WatchCalls;
  readonly #questioner: Questioner;
  readonly #range: FeedRange;
  /** In the order of their keys; empty until it is known where to begin. */
  #parts: readonly Part[];
  readonly #wakers: Map<string, Waker>;
  #onNews: () => void;
  /** When the place has moved on last. */
  #movedMs: number;

  constructor(calls: WatchCalls, questioner: Questioner, range: FeedRange) {
    this.#calls = calls;
    this.#questioner = questioner;
    this.#range = range;
    this.#parts = [];
    this.#wakers = new Map();
    this.#onNews = () => undefined;
    this.#movedMs = calls.nowMs;
  }

  /** Behind a place that all regions of the range know. */
  beginAt(after: ChangePlace): void {
    const { start, end } = this.#range;
    this.#parts = [{ start, end, after }];
  }

  /** With what is written from a moment on, monotonic milliseconds. @throws (rejects) what nothing can be done about */
  async beginNow(sinceMs: number): Promise<void> {
    const { start, end } = this.#range;
    const clocks = this.#calls.nodes.clocksAt(sinceMs);
    const nowhere = { version: 0, key: undefined };
    while (this.#parts.length === 0) {
      try {
        const regions = this.#cut([{ start, end, after: nowhere }]);
        const answers = await this.#askBeginnings(regions, sinceMs, clocks);
        this.#parts = firstParts(regions, await this.#replaceGuesses(regions, answers));
      } catch (error) {
        await this.#calls.recover(error);
      }
    }
  }

  /** Asks each region which version it had at `sinceMs`. */
  #askBeginnings(
    regions: readonly RegionPart[],
    sinceMs: number,
    clocks?: ReadonlyMap<Caller, number>,
  ): Promise<ChangesResult[]> {
    const { family } = this.#range;
    const common = { family, after: undefined, sinceMs, upTo: 0, waitMs: 0, bytesMax: 0 };
    const ask = ({ regionId, start, end }: RegionPart): Promise<ChangesResult> =>
      this.#calls.ask(this.#questioner, regionId, { ...common, start, end }, clocks);
    return Promise.all(regions.map(ask));
  }

  /**
   * A replica that started after the call of `watch` can only guess its beginning, and names the oldest version that it keeps. The other
   * regions must go back as far, or the transactions in between would be reported in part. Safe points differ between regions, so the
   * guess is replaced by the oldest version that all of them keep.
   */
  async #replaceGuesses(
    regions: readonly RegionPart[],
    answers: readonly ChangesResult[],
  ): Promise<readonly Beginning[]> {
    const isGuess = ({ to, closed }: ChangesResult): boolean => closed === 0 && to.version > 0;
    const beginnings = answers.map(({ to: { version }, closed }) => {
      return { version, limit: closed === version || answers.length === 1 ? Infinity : closed };
    });
    if (answers.length === 1 || !answers.some(isGuess)) return beginnings;
    const oldest = await this.#askBeginnings(regions, LONG_AGO_MS);
    const version = oldest.reduce((most, { to }) => Math.max(most, to.version), 0);
    return beginnings.map((one, i) =>
      isGuess(answers[i] as ChangesResult) ? { version, limit: version } : one,
    );
  }

  /** Where it is; undefined: the regions are not at the same place yet. */
  get place(): ChangePlace | undefined {
    const [first] = this.#parts;
    return this.#parts.length === 1 ? first?.after : undefined;
  }

  /** The next changes; none, when there are none for a while. @throws (rejects) what nothing can be done about */
  async *batches(): AsyncGenerator<ChangeBatch, never, void> {
    for (;;) {
      try {
        const parts = this.#cut(this.#parts);
        if (parts.length === 1) yield await this.#follow(parts[0] as RegionPart);
        else yield* this.#round(parts);
      } catch (error) {
        await this.#calls.recover(error);
      }
    }
  }

  /** By the regions in which they lie. @throws NokvError NOKV_EPOCH when nobody knows all of them */
  #cut(parts: readonly Part[]): RegionPart[] {
    const { routes } = this.#calls.nodes;
    if (routes.list.length === 0) return parts.map((part) => ({ ...part, regionId: 0 }));
    return parts.flatMap(({ start, end, after }) => {
      const found: RegionPart[] = [];
      for (let from = start; ;) {
        const route = routes.find(from);
        if (route === undefined) {
          throw new NokvError('NOKV_EPOCH', 'Cannot watch: no node has the region of a key');
        }
        const isLast =
          route.end === undefined || (end !== undefined && compareArrays(route.end, end) >= 0);
        const { regionId } = route;
        found.push({ regionId, start: from, end: isLast ? end : route.end, after });
        if (isLast) return found;
        from = route.end;
      }
    });
  }

  /** All of the range lies in one region, which has an order of its own. */
  async #follow(part: RegionPart): Promise<ChangeBatch> {
    const { waitMs } = this.#calls;
    const present = this.#isIdle ? await this.#calls.present() : 0;
    const upTo = present > part.after.version ? present : 0;
    const { rows, to } = await this.#ask(part, upTo, waitMs, this.#calls.pageBytes(1));
    if (rows.length > 0 || upTo > 0) this.#movedMs = this.#calls.nowMs;
    this.#advance(to);
    return { rows, to };
  }

  get #isIdle(): boolean {
    return this.#calls.nowMs - this.#movedMs > IDLE_MS;
  }

  #ask(part: RegionPart, upTo: number, waitMs: number, bytesMax: number): Promise<ChangesResult> {
    const { regionId, start, end, after } = part;
    const { family } = this.#range;
    const call = { family, start, end, after, sinceMs: 0, upTo, waitMs, bytesMax };
    return this.#calls.ask(this.#questioner, regionId, call);
  }

  #advance(to: ChangePlace): void {
    const { start, end } = this.#range;
    const isPast = this.#parts.every(({ after }) => comparePlaces(after, to) <= 0);
    this.#parts = isPast
      ? [{ start, end, after: to }]
      : this.#parts.map((part) =>
          comparePlaces(part.after, to) < 0 ? { ...part, after: to } : part,
        );
  }

  async *#round(parts: readonly RegionPart[]): AsyncGenerator<ChangeBatch, void, void> {
    const isSame = parts.every(({ after }) => comparePlaces(after, (parts[0] as Part).after) === 0);
    const goal = isSame
      ? await this.#news(parts)
      : Math.max(...parts.map(({ after }) => after.version));
    const bytesMax = this.#calls.pageBytes(parts.length);
    const load = async (part: RegionPart): Promise<Page> => {
      if (part.after.key === undefined && part.after.version >= goal) {
        return { part, rows: [], to: part.after };
      }
      const { rows, to } = await this.#ask(part, goal, this.#calls.waitMs, bytesMax);
      return { part, rows, to };
    };
    let pages = await Promise.all(parts.map(load));
    for (;;) {
      const to = pages.map((page) => page.to).reduce((a, b) => (comparePlaces(a, b) <= 0 ? a : b));
      const isDue = (row: ChangedRow): boolean => comparePlaces(row, to) <= 0;
      const rows = pages.flatMap((page) => page.rows.filter(isDue));
      rows.sort(comparePlaces);
      this.#advance(to);
      yield { rows, to };
      if (to.key === undefined && to.version >= goal) break;
      const next = async (page: Page): Promise<Page> => {
        const left = page.rows.filter((row) => !isDue(row));
        if (comparePlaces(page.to, to) > 0) return { ...page, rows: left };
        return load({ ...page.part, after: page.to });
      };
      pages = await Promise.all(pages.map(next));
    }
    this.#movedMs = this.#calls.nowMs;
    if (parts.length > FEW_REGIONS) await this.#calls.sleep(PACE_MS * parts.length);
  }

  /** Resolves to the version up to which some region has something. */
  async #news(parts: readonly RegionPart[]): Promise<number> {
    const names = new Set(parts.map(nameOf));
    for (const name of this.#wakers.keys()) if (!names.has(name)) this.#wakers.delete(name);
    for (;;) {
      // The listener is set before the answers are checked, because more of them may arrive while PD is asked for the time below.
      const answered = new Promise<void>((resolve) => {
        this.#onNews = resolve;
      });
      let goal = 0;
      for (const part of parts) {
        const name = nameOf(part);
        const waker = this.#wakers.get(name);
        if (waker?.isOver === false) continue;
        this.#wakers.delete(name);
        if (waker?.answer === undefined) {
          if (waker !== undefined) throw waker.error;
          this.#wake(name, part);
          continue;
        }
        const { to, closed } = waker.answer;
        const isNews = to.key !== undefined || to.version < closed;
        if (isNews && comparePlaces(part.after, { version: closed, key: undefined }) < 0) {
          goal = Math.max(goal, closed);
        } else this.#wake(name, part);
      }
      if (goal === 0 && this.#isIdle) goal = await this.#calls.present();
      if (goal > 0) return goal;
      await answered;
    }
  }

  #wake(name: string, part: RegionPart): void {
    const waker: Waker = { answer: undefined, error: undefined, isOver: false };
    this.#wakers.set(name, waker);
    this.#ask(part, 0, this.#calls.waitMs, 0)
      .then(
        (answer) => {
          waker.answer = answer;
        },
        (error: unknown) => {
          waker.error = error;
        },
      )
      .finally(() => {
        waker.isOver = true;
        this.#onNews();
      });
  }
}

/**
 * Each region begins at its own version. A transaction that is committed in one region and still locked in another would lie on both sides
 * of that beginning, so all regions begin before such transactions.
 */
function firstParts(regions: readonly Part[], beginnings: readonly Beginning[]): Part[] {
  const latest = beginnings.reduce((least, { limit }) => Math.min(least, limit), Infinity);
  return regions.map(({ start, end }, i) => {
    const version = Math.min(latest, (beginnings[i] as Beginning).version);
    return { start, end, after: { version, key: undefined } };
  });
}

/** Negative when `a` comes first. A place without a key is behind all of its version. */
function comparePlaces(a: ChangePlace, b: ChangePlace): number {
  if (a.version !== b.version) return a.version - b.version;
  if (a.key === undefined || b.key === undefined) {
    return Number(a.key === undefined) - Number(b.key === undefined);
  }
  return compareArrays(a.key, b.key);
}

const hex = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString('hex');

const nameOf = ({ regionId, start, end }: RegionPart): string =>
  `${regionId} ${hex(start)} ${hex(end)}`;
