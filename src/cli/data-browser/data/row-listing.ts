/**
 * Reads the pages of the table, and the lines of a download. A search yields to the event loop after each page of
 * stored rows.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { RowFilter } from '../../../tools/filter/row-filter.js';
import { viewFilter } from '../../../tools/filter/view-filter.js';
import type { RowStore } from '../../../tools/row-store/row-store.js';
import type { Anchor, ListedRow, Place, Query, RowsEvent } from '../shared/messages.js';
import { CollectionTable } from './collection-table.js';
import { RedisTable } from './redis-table.js';
import { listedRow } from './row-display.js';
import { shownTextFilter } from './shown-text-search.js';
import type { FoundRow, Selection, Start, Table } from './table.js';

/** A search without new matches reports its progress at this interval. */
const PROGRESS_MS = 100;

export const encodeId = (bytes: Uint8Array): string => asBuffer(bytes).toString('base64url');
export const decodeId = (text: string): Uint8Array => Buffer.from(text, 'base64url');

export async function openTable(store: RowStore, place: Place): Promise<Table> {
  if (place.redis !== undefined) return new RedisTable(store, place.redis);
  return CollectionTable.open(store, place);
}

/** The matches among one page of stored rows. */
interface Step extends Selection {
  readonly read: readonly FoundRow[];
}

export class RowListing {
  readonly #table: Table;
  readonly #query: Query;
  readonly #filter: RowFilter | undefined;
  /** The part of the filter that has the conditions. */
  readonly #meets: RowFilter | undefined;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  /** @throws NokvError NOKV_INVALID for a bad filter */
  constructor(table: Table, query: Query, clock: Clock, signal: AbortSignal) {
    this.#table = table;
    this.#query = query;
    const meets = viewFilter({ ...table.flags, where: query.where });
    const hasText = query.text === '' ? undefined : shownTextFilter(query.text);
    this.#filter = meets && hasText ? (key, value) => meets(key, value) && hasText(key, value) : (meets ?? hasText);
    this.#meets = meets;
    this.#clock = clock;
    this.#signal = signal;
  }

  /**
   * Yields the events of one page. A search stops at the last match of the page, so it does not know whether another
   * follows.
   */
  async *page(anchor: Anchor, limit: number): AsyncGenerator<RowsEvent, void, void> {
    const isSearch = this.#filter !== undefined;
    const start = { ...(await this.#startOf(anchor)), limit: isSearch ? Infinity : limit + 1 };
    let [left, read, undecodable, hasMore] = [limit, 0, 0, false];
    let reportedMs = this.#clock.monotonicMs();
    let last: FoundRow | undefined;
    const report = (rows: readonly ListedRow[]): RowsEvent => {
      reportedMs = this.#clock.monotonicMs();
      const position = last === undefined ? '' : this.#positionOf(last);
      return { rows, undecodable, progress: { rows: read, position } };
    };
    for await (const step of this.#steps(start)) {
      const rows: ListedRow[] = [];
      for (const row of step.rows) {
        if ((hasMore = rows.length === left)) break;
        const listed = await listedRow(this.#table, row, this.#positionOf(row));
        if (listed !== undefined) rows.push(listed);
      }
      left -= rows.length;
      read += step.read.length;
      undecodable += step.undecodable;
      last = step.read.at(-1);
      if (rows.length > 0 || this.#clock.monotonicMs() - reportedMs >= PROGRESS_MS) yield report(rows);
      if ((hasMore ||= isSearch && left === 0)) break;
    }
    // A Redis key may have vanished between the scan and the read of its content.
    hasMore ||= read >= start.limit;
    yield { ...report([]), end: { hasMore, hasBehind: await this.#hasRowsBehind(start) } };
  }

  async #startOf({ kind, at }: Anchor): Promise<Omit<Start, 'limit'>> {
    const isReverse = this.#query.isDescending !== (kind === 'before' || kind === 'last');
    if (kind !== 'key') {
      const position = kind === 'after' || kind === 'before' ? decodeId(at) : undefined;
      return { position, isInclusive: false, isReverse };
    }
    if (this.#query.index === undefined) return { position: await this.#table.seek(at), isInclusive: true, isReverse };
    throw new NokvError('NOKV_INVALID', 'Cannot go to a key in the order of an index', {
      hint: 'Order the rows by their key',
    });
  }

  /** A page after or before a position was reached from a page that had rows, so only a jump needs a read. */
  async #hasRowsBehind({ position, isInclusive, isReverse }: Start): Promise<boolean> {
    if (!isInclusive) return position !== undefined;
    const back = { position, isInclusive: false, isReverse: !isReverse, limit: 1 };
    for await (const _ of this.#table.walk(this.#query, back)) return true;
    return false;
  }

  #positionOf(row: FoundRow): string {
    return encodeId(row.position ?? this.#table.idOf(row));
  }

  async *#steps(start: Start): AsyncGenerator<Step, void, void> {
    for await (const read of this.#table.walk(this.#query, start, this.#meets)) {
      yield { read, ...(await this.#select(read)) };
      await this.#clock.nextTurn();
      this.#signal.throwIfAborted();
    }
    // A walk from a position has seen only a part of the rows.
    if (start.position === undefined) this.#meets?.mismatch?.()?.refuse();
  }

  async #select(rows: readonly FoundRow[]): Promise<Selection> {
    if (this.#filter === undefined) return { rows, undecodable: 0 };
    return this.#table.select(rows, this.#filter);
  }

  /** Reads rows by their ids. The result has null for a row that is gone. */
  async reread(ids: readonly string[]): Promise<(ListedRow | null)[]> {
    const rows: (ListedRow | null)[] = [];
    for (const id of ids) {
      const stored = await this.#table.get(decodeId(id));
      const row = stored && (await listedRow(this.#table, stored, id));
      if (stored === undefined || row === undefined) rows.push(null);
      else rows.push({ isExcluded: (await this.#select([stored])).rows.length === 0, ...row });
    }
    return rows;
  }

  /** Yields the lines of all matches, one group for each page of stored rows. A group may be empty. */
  async *exportLines(): AsyncGenerator<readonly string[], void, void> {
    const start = { ...(await this.#startOf({ kind: 'first', at: '' })), limit: Infinity };
    for await (const { rows } of this.#steps(start)) {
      const lines: string[] = [];
      for (const row of rows) {
        const line = await this.#table.exportLine(row);
        if (line !== undefined) lines.push(line);
      }
      yield lines;
    }
  }
}
