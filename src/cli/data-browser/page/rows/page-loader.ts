/**
 * Loads one page of the table, and keeps it current. A search delivers its matches as it finds them, and can stop and
 * continue.
 */

import { PAGE_ROWS } from '../../shared/limits.js';
import type { Anchor, ListedRow, PlaceInfo, Problem, Query } from '../../shared/messages.js';
import { call, problemIn, stream } from '../api.js';
import { type Marks, withChanges } from './changes.js';

/** A search that has read more rows is not repeated by `refresh`, which then reads only the rows that it has found. */
const REPEATED_ROWS_MAX = 20_000;

export interface PageState {
  readonly phase: 'loading' | 'stopped' | 'done' | 'failed';
  readonly info: PlaceInfo | undefined;
  readonly rows: readonly ListedRow[];
  /** True while `rows` are still those of the previous page. */
  readonly isStale: boolean;
  readonly marks: Marks;
  /** The number of rows that the server has read for this page. */
  readonly read: number;
  readonly undecodable: number;
  readonly hasPrevious: boolean;
  readonly hasNext: boolean;
  /** Why the load or the last refresh has failed. */
  readonly problem: Problem | undefined;
  readonly refreshes: number;
}

export const NO_PAGE: PageState = {
  phase: 'loading',
  info: undefined,
  rows: [],
  isStale: true,
  marks: new Map(),
  read: 0,
  undecodable: 0,
  hasPrevious: false,
  hasNext: false,
  problem: undefined,
  refreshes: 0,
};

export const isSearch = ({ where, text }: Query): boolean => where.length > 0 || text !== '';

/** True if a refresh also finds new rows. */
export const isRepeatable = ({ phase, read }: PageState): boolean => phase === 'done' && read <= REPEATED_ROWS_MAX;

export class PageLoader {
  readonly #query: Query;
  readonly #anchor: Anchor;
  readonly #isBackward: boolean;
  readonly #onState: (state: PageState) => void;
  #state: PageState;
  #cancel = new AbortController();
  /** The position of the last row that the server has read. */
  #reached = '';
  #isRefreshing = false;
  #needsRefresh = false;

  /** The rows of `previous` stay visible until the first response, so that paging does not flicker. */
  constructor(query: Query, anchor: Anchor, previous: PageState, onState: (state: PageState) => void) {
    this.#query = query;
    this.#anchor = anchor;
    this.#isBackward = anchor.kind === 'before' || anchor.kind === 'last';
    this.#onState = onState;
    this.#state = { ...NO_PAGE, info: previous.info, rows: previous.rows };
  }

  #set(change: Partial<PageState>): void {
    this.#state = { ...this.#state, ...change };
    this.#onState(this.#state);
  }

  /** Loads the page, or continues a search that has stopped or failed. */
  async load(): Promise<void> {
    this.close();
    const { signal } = (this.#cancel = new AbortController());
    const { isStale, rows: found, read, undecodable: skipped } = this.#state;
    const isContinued = !isStale && this.#reached !== '' && found.length < PAGE_ROWS;
    let rows = isContinued ? found : [];
    const before = isContinued ? { read, skipped } : { read: 0, skipped: 0 };
    const rest = { kind: this.#isBackward ? 'before' : 'after', at: this.#reached } as const;
    const request = { query: this.#query, anchor: isContinued ? rest : this.#anchor };
    this.#set({ phase: 'loading', problem: undefined });
    try {
      for await (const event of stream('rows', { ...request, limit: PAGE_ROWS - rows.length }, signal)) {
        if (event.info !== undefined) this.#set({ info: event.info });
        if (event.progress === undefined) continue;
        this.#reached = event.progress.position;
        rows = this.#joined(rows, event.rows);
        const undecodable = before.skipped + (event.undecodable ?? 0);
        this.#set({ rows, isStale: false, read: before.read + event.progress.rows, undecodable });
        if (event.end === undefined) continue;
        const hasBehind = isContinued ? /after|before|key/.test(this.#anchor.kind) : event.end.hasBehind;
        this.#set({ phase: 'done', ...this.#neighbours(event.end.hasMore, hasBehind) });
      }
    } catch (error) {
      if (!signal.aborted) this.#set({ phase: 'failed', rows, isStale: false, problem: problemIn(error) });
    }
    if (this.#needsRefresh && !signal.aborted) await this.refresh();
  }

  #joined(rows: readonly ListedRow[], more: readonly ListedRow[] = []): readonly ListedRow[] {
    if (more.length === 0) return rows;
    return this.#isBackward ? [...more.toReversed(), ...rows] : [...rows, ...more];
  }

  #neighbours(hasMore: boolean, hasBehind: boolean): Pick<PageState, 'hasPrevious' | 'hasNext'> {
    return this.#isBackward
      ? { hasPrevious: hasMore, hasNext: hasBehind }
      : { hasPrevious: hasBehind, hasNext: hasMore };
  }

  /** Cancels the search, and keeps its matches. */
  stop(): void {
    if (this.#state.phase !== 'loading') return;
    this.close();
    this.#cancel = new AbortController();
    const { rows, isStale } = this.#state;
    this.#set({ phase: 'stopped', rows: isStale ? [] : rows, isStale: false });
  }

  /**
   * Reads the visible rows again, and marks the differences. If a load or a refresh is running, this one follows it.
   */
  async refresh(): Promise<void> {
    this.#needsRefresh = this.#isRefreshing || this.#state.phase === 'loading';
    if (this.#needsRefresh || this.#state.phase === 'failed') return;
    const { signal } = this.#cancel;
    this.#isRefreshing = true;
    try {
      const change = await this.#reread(signal);
      signal.throwIfAborted();
      this.#set({ ...change, problem: undefined, refreshes: this.#state.refreshes + 1 });
    } catch (error) {
      if (!signal.aborted) this.#set({ problem: problemIn(error) });
    } finally {
      this.#isRefreshing = false;
    }
    if (this.#needsRefresh && !signal.aborted) await this.refresh();
  }

  /** Like `refresh`, but does nothing while another read is running. */
  async follow(): Promise<void> {
    if (!this.#isRefreshing && this.#state.phase !== 'loading') await this.refresh();
  }

  async #reread(signal: AbortSignal): Promise<Partial<PageState>> {
    const { rows: old, marks, info } = this.#state;
    // The encodings are fixed, so that the server takes no new sample.
    const encodings = { keyEncoding: info?.keyEncoding, valueEncoding: info?.valueEncoding };
    const place = old.length === 0 ? this.#query.place : { ...this.#query.place, ...encodings };
    const query = { ...this.#query, place };
    const lookUp = async (rows: readonly ListedRow[]): Promise<ListedRow[]> => {
      const ids = rows.map(({ id }) => id);
      const found = ids.length === 0 ? [] : await call('reread', { query, ids }, signal);
      return rows.flatMap(({ position }, i) => (found[i] ? [{ ...found[i], position }] : []));
    };
    if (!isRepeatable(this.#state)) return withChanges(old, marks, await lookUp(old), []);
    let change: Partial<PageState> = {};
    let fresh: readonly ListedRow[] = [];
    for await (const event of stream('rows', { query, anchor: this.#anchor, limit: PAGE_ROWS }, signal)) {
      fresh = this.#joined(fresh, event.rows);
      const { info: now, end, progress } = event;
      if (now) change = { info: now };
      if (end) {
        change = {
          ...change,
          read: progress?.rows ?? 0,
          ...this.#neighbours(end.hasMore, end.hasBehind),
        };
      }
    }
    const missing = old.filter(({ id }) => !fresh.some((row) => row.id === id));
    return { ...change, ...withChanges(old, marks, fresh, await lookUp(missing)) };
  }

  close(): void {
    this.#cancel.abort();
  }
}
