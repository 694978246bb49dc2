/**
 * The tables that a flush or compaction writes, one after another. A table is created with its first
 * entry, cut between two keys when it has reached its size or a planned cut, then synced and closed before the next
 * one.
 *
 * Range tombstones come as fragments known beforehand; at a cut they are clipped, so that each output
 * carries the part that lies between its cuts, and outputs are disjoint half-open ranges:
 *
 *     entries      a b c d | e f g        cut at e
 *     tombstone      [b--------g)         table 1: [b, e)   table 2: [e, g)
 *
 * A tombstone that may vanish is written only where it covers an older entry that was added between the
 * cuts: for each fragment the oldest one is remembered.
 *
 * Until `finish` returns, nothing outside knows the files; `abort` removes every one of them.
 */

import { assert, INVARIANTS } from '../../base/assert.js';
import { compareArrays, compareBytes, detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { FsFile, JobEnv } from '../../base/env.js';
import { Prng } from '../../base/prng.js';
import { tableName } from '../files/file-names.js';
import { discardFiles, syncAndClose } from '../files/new-files.js';
import { newIdentity } from '../files/unique-identity.js';
import type { RangeTombstone } from '../range-tombstones.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { KeptFragments, KeptTombstones } from './drop-rules.js';
import type { TableAccess, TableSink } from './table-access.js';

/** Marks a fragment in which no entry has been added. */
const NONE = Number.POSITIVE_INFINITY;

export interface TableOutputsPlan {
  readonly directory: string;
  readonly identitySeed: number;
  readonly fileNumbers: { readonly first: number; readonly count: number };
  readonly targetTableBytes: number;
  /** Ascending keys that no output may span. There must be fewer of them than file numbers. */
  readonly cuts?: readonly Uint8Array[] | undefined;
  readonly fragments: KeptFragments;
}

/** A tombstone that may continue in the next fragment. */
type OpenTombstone = Omit<RangeTombstone, 'upper'>;

export class TableOutputs {
  readonly #env: JobEnv;
  readonly #access: TableAccess;
  readonly #plan: TableOutputsPlan;
  readonly #random: Prng;
  readonly #tables: TableMeta[] = [];
  /** The files that this object has created. */
  readonly #created: string[] = [];
  #file: FsFile | undefined = undefined;
  #sink: TableSink | undefined = undefined;
  /** First fragment that is not wholly written. */
  #fragmentAt = 0;
  /** First fragment that does not end before the last added key. */
  #entryAt = 0;
  /** Per fragment the oldest entry added in it since the last cut. */
  readonly #oldestVersions: Float64Array;
  readonly #oldestSeqs: Float64Array;
  /** Where the last cut was; fragments before it are written. */
  #cutKey: Uint8Array | undefined = undefined;
  /** The planned cuts that lie ahead, the next one last. */
  readonly #cuts: Uint8Array[];
  /** Entries added. */
  entries = 0;

  constructor(env: JobEnv, access: TableAccess, plan: TableOutputsPlan) {
    this.#env = env;
    this.#access = access;
    this.#plan = plan;
    this.#cuts = plan.cuts?.toReversed() ?? [];
    this.#random = new Prng(plan.identitySeed);
    this.#oldestVersions = new Float64Array(plan.fragments.count).fill(NONE);
    this.#oldestSeqs = new Float64Array(plan.fragments.count).fill(NONE);
  }

  /** Called before the first output entry of each key. Starts a new table here if the current one is large enough. */
  startKey(keyBytes: Uint8Array, keyStart: number, keyLength: number): void {
    while (this.#cuts.length > 0) {
      const cut = this.#cuts[this.#cuts.length - 1] as Uint8Array;
      if (compareBytes(cut, 0, cut.length, keyBytes, keyStart, keyLength) > 0) break;
      this.#cutAt(this.#cuts.pop());
    }
    if (this.#sink === undefined || this.#sink.estimatedBytes < this.#plan.targetTableBytes) return;
    // The table grows beyond its size if the planned cuts need all remaining file numbers.
    if (this.#created.length + this.#cuts.length >= this.#plan.fileNumbers.count) return;
    this.#closeTable(detach(keyBytes, keyStart, keyLength));
  }

  /** Adds an entry; see TableSink.add. */
  add(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    version: number,
    seq: number,
    kind: number,
    expiresAt: number,
    valueBytes: Uint8Array,
    valueStart: number,
    valueLength: number,
  ): void {
    if (this.#entryAt < this.#plan.fragments.count) {
      this.#noteEntry(keyBytes, keyStart, keyLength, version, seq);
    }
    const sink = this.#sink ?? this.#openTable();
    sink.add(keyBytes, keyStart, keyLength, version, seq, kind, expiresAt, valueBytes, valueStart, valueLength);
    this.entries++;
  }

  /** The entry just added is superseded already. */
  noteStale(bytes: number): void {
    this.#sink?.noteStale(bytes);
  }

  /** Records that the entry just added will become garbage later. See ForecastBuilder.note. */
  noteLeaving(bytes: number, version: number, atMs: number): void {
    this.#sink?.noteLeaving(bytes, version, atMs);
  }

  /** Ends the last table and makes the directory durable. */
  finish(): TableMeta[] {
    while (this.#cuts.length > 0) this.#cutAt(this.#cuts.pop());
    this.#cutAt(undefined);
    if (this.#tables.length > 0) this.#env.fs.syncDirectory(this.#plan.directory);
    if (INVARIANTS) checkDisjoint(this.#tables);
    return this.#tables;
  }

  /** Removes everything written. Errors here are logged only: the caller has a first one to report. */
  abort(): void {
    this.#file?.close();
    discardFiles(this.#env, this.#created, 'compaction.orphan');
  }

  /**
   * Writes out everything before `cutKey`, or everything if it is undefined. That may be range tombstones alone, or
   * nothing.
   */
  #cutAt(cutKey: Uint8Array | undefined): void {
    if (this.#sink === undefined && this.#hasTombstones(cutKey)) this.#openTable();
    if (this.#sink !== undefined) this.#closeTable(cutKey);
    else this.#cutKey = cutKey;
  }

  #openTable(): TableSink {
    const { fs, clock } = this.#env;
    const { directory, fileNumbers } = this.#plan;
    assert(this.#created.length < fileNumbers.count, 'table outputs: out of file numbers');
    const fileNumber = fileNumbers.first + this.#created.length;
    const path = fs.join(directory, tableName(fileNumber));
    this.#file = fs.open(path, 'create');
    this.#created.push(path);
    this.#sink = this.#access.create(this.#file, fileNumber, newIdentity(this.#random), clock.nowMs());
    return this.#sink;
  }

  /** `cutKey`: the first key of the next table; undefined at the end. */
  #closeTable(cutKey: Uint8Array | undefined): void {
    const sink = this.#sink as TableSink;
    const file = this.#file as FsFile;
    this.#addTombstones(sink, cutKey);
    this.#cutKey = cutKey;
    const table = sink.finish();
    syncAndClose(file);
    this.#tables.push(table);
    this.#file = undefined;
    this.#sink = undefined;
  }

  #noteEntry(keyBytes: Uint8Array, keyStart: number, keyLength: number, version: number, seq: number): void {
    const { fragments } = this.#plan;
    for (; this.#entryAt < fragments.count; this.#entryAt++) {
      const { upper } = fragments.range(this.#entryAt);
      if (compareBytes(upper, 0, upper.length, keyBytes, keyStart, keyLength) > 0) break;
    }
    if (this.#entryAt === fragments.count) return;
    const { lower } = fragments.range(this.#entryAt);
    if (compareBytes(lower, 0, lower.length, keyBytes, keyStart, keyLength) > 0) return;
    if (!isNewer(this.#oldestVersions[this.#entryAt], this.#oldestSeqs[this.#entryAt], version, seq)) return;
    this.#oldestVersions[this.#entryAt] = version;
    this.#oldestSeqs[this.#entryAt] = seq;
  }

  /** Returns true if a needed range tombstone before `cutKey` has not been written yet. */
  #hasTombstones(cutKey: Uint8Array | undefined): boolean {
    if (cutKey !== undefined && this.#cutKey !== undefined && compareArrays(cutKey, this.#cutKey) <= 0) return false;
    const { fragments } = this.#plan;
    for (let at = this.#fragmentAt; at < fragments.count; at++) {
      if (cutKey !== undefined && compareArrays(fragments.range(at).lower, cutKey) >= 0) break;
      const kept = fragments.kept(at);
      if (kept.seqs.some((_, i) => this.#isNeeded(at, kept, i))) return true;
    }
    return false;
  }

  #isNeeded(fragmentAt: number, kept: KeptTombstones, index: number): boolean {
    if (kept.canVanish[index] !== true) return true;
    return isNewer(
      kept.versions[index],
      kept.seqs[index],
      this.#oldestVersions[fragmentAt],
      this.#oldestSeqs[fragmentAt],
    );
  }

  /** Writes what lies between the last cut and this one. */
  #addTombstones(sink: TableSink, cutKey: Uint8Array | undefined): void {
    const { fragments } = this.#plan;
    const from = this.#cutKey;
    const joiner = new TombstoneJoiner(sink);
    for (; this.#fragmentAt < fragments.count; this.#fragmentAt++) {
      const at = this.#fragmentAt;
      const range = fragments.range(at);
      if (cutKey !== undefined && compareArrays(range.lower, cutKey) >= 0) break;
      const lower = from !== undefined && compareArrays(range.lower, from) < 0 ? from : range.lower;
      const isCut = cutKey !== undefined && compareArrays(range.upper, cutKey) > 0;
      const upper = isCut ? cutKey : range.upper;
      const kept = fragments.kept(at);
      joiner.add(lower, upper, kept.versions, kept.seqs, (i) => this.#isNeeded(at, kept, i));
      if (isCut) {
        this.#oldestVersions[at] = NONE;
        this.#oldestSeqs[at] = NONE;
        break;
      }
    }
    joiner.finish();
  }
}

/** Returns true if (version, seq) is newer than the other pair. */
function isNewer(
  version: number | undefined,
  seq: number | undefined,
  otherVersion: number | undefined,
  otherSeq: number | undefined,
): boolean {
  if (version !== otherVersion) return (version as number) > (otherVersion as number);
  return (seq as number) > (otherSeq as number);
}

function checkDisjoint(tables: readonly TableMeta[]): void {
  for (let i = 1; i < tables.length; i++) {
    const ordered = compareArrays((tables[i - 1] as TableMeta).upper, (tables[i] as TableMeta).lower) <= 0;
    assert(ordered, 'table outputs: tables overlap');
  }
}

/**
 * Writes the fragments of range tombstones to a table. A tombstone that spans neighbouring fragments is stored only
 * once:
 *
 *     fragments   a--[9,5]--f--[9,5,3]--m--[5]--z      stored   [a, m)@9   [a, z)@5   [f, m)@3
 *
 * Otherwise n overlapping tombstones would be stored as up to n²/2 pieces, which every compaction reads and writes
 * again.
 *
 * Invariant: the open tombstones all end at #end, are ordered newest first, and are not in the sink yet.
 */
export class TombstoneJoiner {
  readonly #sink: TableSink;
  #open: OpenTombstone[] = [];
  #end = EMPTY_BYTES;

  constructor(sink: TableSink) {
    this.#sink = sink;
  }

  /**
   * Adds the tombstones of the next fragment for which `isNeeded` is true. `versions` and `seqs` are parallel, newest
   * first, without duplicates. Fragments must come in ascending order. The bounds are retained until `finish`.
   */
  add(
    lower: Uint8Array,
    upper: Uint8Array,
    versions: readonly number[],
    seqs: readonly number[],
    isNeeded: (index: number) => boolean,
  ): void {
    if (this.#open.length > 0 && compareArrays(this.#end, lower) !== 0) this.finish();
    const open: OpenTombstone[] = [];
    let at = 0; // in #open: what is before it has ended, or is open again
    for (let i = 0; i < seqs.length; i++) {
      if (!isNeeded(i)) continue;
      const version = versions[i] as number;
      const seq = seqs[i] as number;
      for (; at < this.#open.length; at++) {
        const other = this.#open[at] as OpenTombstone;
        if (other.version < version || (other.version === version && other.seq <= seq)) break;
        this.#write(other);
      }
      const same = this.#open[at];
      if (same?.version === version && same.seq === seq) {
        open.push(same);
        at++;
      } else {
        open.push({ lower, version, seq });
      }
    }
    for (; at < this.#open.length; at++) this.#write(this.#open[at] as OpenTombstone);
    this.#open = open;
    this.#end = upper;
  }

  /** Writes those that are open. */
  finish(): void {
    for (const tombstone of this.#open) this.#write(tombstone);
    this.#open = [];
  }

  #write({ lower, version, seq }: OpenTombstone): void {
    this.#sink.addRangeTombstone(lower, this.#end, version, seq);
  }
}
