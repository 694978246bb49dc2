/**
 * Decides which tables a bounded cursor can skip. A table is skipped if its key range does not overlap the cursor's, or
 * if its Bloom filter rules out the range's only key or the prefix that all keys of the range share. Skipping a table
 * does not hide its range tombstones, because readers get those separately from all tables.
 *
 * All versions of a tree share one instance, which also counts the skipped tables.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NO_PREFIX_RULES, type PrefixRules } from './prefix-rules.js';
import { NO_HASH, type ScanSpan } from './scan-span.js';
import type { TableMeta } from './table-meta.js';
import type { TableReader } from './table-reader.js';

/** At most this many filters are checked per level. A range that spans more tables is unlikely to be empty. */
const LEVEL_TABLES_ASKED = 4;

interface Table {
  readonly meta: TableMeta;
  readonly reader: TableReader;
}

/** Tables with disjoint ranges, in order. */
interface Level {
  readonly tables: readonly Table[];
  /** Index of the first table whose upper bound is above the key. */
  indexFor(key: Uint8Array, start: number, length: number): number;
}

export interface PruningCounters {
  /** The tables that bounded cursors considered, and how many of them they skipped. */
  candidates: number;
  pruned: number;
  /** The tables whose filter was checked, and how many of them the filter ruled out. */
  filterCandidates: number;
  filterPruned: number;
  /** The tables whose filter could not be used, because they were written without prefix rules. */
  fallbacks: number;
}

export class ScanPruning {
  /** The prefix rules of the current options. Existing tables may have been written with different rules. */
  readonly rules: PrefixRules;
  readonly counters: PruningCounters = {
    candidates: 0,
    pruned: 0,
    filterCandidates: 0,
    filterPruned: 0,
    fallbacks: 0,
  };

  constructor(rules: PrefixRules = NO_PREFIX_RULES) {
    this.rules = rules;
  }

  /**
   * Returns false if the level certainly has no entry in the range. @throws CorruptionError, IoError if a filter has to
   * be read
   */
  levelMayHold(level: Level, span: ScanSpan): boolean {
    const { tables } = level;
    const first = level.indexFor(span.lower, 0, span.lower.length);
    let end = level.indexFor(span.upper, 0, span.upper.length);
    const next = tables[end];
    if (next !== undefined && compareArrays(next.meta.lower, span.upper) < 0) end++;
    this.counters.candidates += tables.length;
    this.counters.pruned += tables.length - Math.max(0, end - first);
    for (let at = first; at < end; at++) {
      if (at - first === LEVEL_TABLES_ASKED) return true;
      if (this.#filterMayHold(tables[at] as Table, span)) return true;
    }
    return false;
  }

  /** Checks the filter of a table that overlaps the range. */
  #filterMayHold(table: Table, span: ScanSpan): boolean {
    const { counters } = this;
    const hash = span.keyHash === NO_HASH ? this.#partHash(table, span) : span.keyHash;
    if (hash === NO_HASH) return true;
    counters.filterCandidates++;
    if (table.reader.mayContain(hash)) return true;
    counters.filterPruned++;
    counters.pruned++;
    return false;
  }

  /** Returns the hash of the range's common prefix under the rules that the table was written with, or NO_HASH. */
  #partHash({ reader }: Table, span: ScanSpan): number {
    if (this.rules.isEmpty || span.partHash(this.rules) === NO_HASH) return NO_HASH;
    const rules = reader.prefixRules(this.rules);
    if (rules.isEmpty) this.counters.fallbacks++;
    return rules.isEmpty ? NO_HASH : span.partHash(rules);
  }
}
