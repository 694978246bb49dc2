/**
 * Interprets the tail of a replica's Raft log: the entries that it has not applied, whether they are committed or not.
 * A recovery keeps their writes, because the lost majority may have acknowledged them.
 *
 * The applier cannot do this work. It would destroy a replica whose tail removes it, and follow a split or merge that
 * was never committed. Here a configuration change has no effect, and a split or merge counts only if an entry with a
 * later epoch version follows. That proves the commit, because a leader proposes nothing else while it changes its
 * range. Without such an entry, no write depends on the change.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { decodeEntryChange, type Entry } from '../../../raft/core/index.js';
import type { RegionLog } from '../../../raft/log/region-log.js';
import type { ReplicaRange } from '../../rpc/messages/recover.js';
import { isStorable } from '../applier.js';
import { decodeRegionEntry, type RegionEntry } from '../region/entry.js';
import type { MergedRegion, RegionMeta } from '../region/metadata.js';

export interface TailHost {
  readonly region: RegionMeta;
  readonly log: Pick<RegionLog, 'entries' | 'lastIndex'>;
  /** The metadata of another replica on the same store. */
  regionOf(regionId: number): RegionMeta | undefined;
}

/** What an entry writes. */
export type TailWrites = Pick<RegionEntry, 'operations' | 'ingest' | 'version'>;

const NO_WRITES: TailWrites = { operations: [], version: 0 };

export class LogTail {
  readonly #host: TailHost;
  /** The replica's own region, and the regions that have split off it, as of the entries read so far. */
  #own: ReplicaRange;
  readonly #splitOff: ReplicaRange[] = [];
  #confVersion: number;
  /** The last split or merge step that would change the range, until a later entry proves that it has. */
  #unproven: RegionEntry | undefined;
  /** An upper bound of the versions in the replica's rows and in the entries read so far. */
  maxVersion: number;
  merged: readonly MergedRegion[];

  constructor(host: TailHost) {
    const { regionId, start, end, epochVersion, applied, appliedTerm, nowMs } = host.region;
    const position = { lastTerm: appliedTerm, lastIndex: applied, timeMs: Math.floor(nowMs) };
    this.#host = host;
    this.#own = { regionId, start, end, rangeVersion: epochVersion, ...position };
    this.#confVersion = host.region.confVersion;
    this.maxVersion = host.region.maxVersion;
    this.merged = host.region.merged;
  }

  get copies(): readonly ReplicaRange[] {
    return [this.#own, ...this.#splitOff];
  }

  /** Reads the whole tail. @throws as `next` */
  skipAll(): this {
    while (this.next() !== undefined);
    return this;
  }

  /**
   * Returns the writes of the next entry, or undefined at the end of the tail. @throws CorruptionError, FormatError,
   * IoError
   */
  next(): TailWrites | undefined {
    const { log, region } = this.#host;
    const index = this.#own.lastIndex + 1;
    if (index > log.lastIndex()) return undefined;
    const [entry] = log.entries(index, index + 1, Infinity) as [Entry];
    let writes: TailWrites | undefined = NO_WRITES;
    if (decodeEntryChange(entry) !== undefined) {
      this.#confVersion++;
    } else if (entry.data.length > 0) {
      const where = `entry ${index} of region ${region.regionId}`;
      writes = this.#follow(decodeRegionEntry(entry.data, where));
    }
    if (writes !== undefined) this.#own = { ...this.#own, lastTerm: entry.term, lastIndex: index };
    return writes;
  }

  #follow(entry: RegionEntry): TailWrites | undefined {
    const { epochVersion, split, merge } = entry;
    if (epochVersion < this.#own.rangeVersion) return NO_WRITES;
    if (epochVersion > this.#own.rangeVersion && !this.#changeRange(epochVersion)) return undefined;
    const isMerge = merge?.kind === 'commit' && merge.confVersion === this.#confVersion;
    if (split !== undefined || merge !== undefined) this.#unproven = split !== undefined || isMerge ? entry : undefined;
    const operations = entry.operations.filter(isStorable);
    for (const { version } of operations) this.maxVersion = Math.max(this.maxVersion, version);
    this.maxVersion = Math.max(this.maxVersion, entry.closed ?? 0, entry.ingest ? entry.version : 0);
    this.#own = { ...this.#own, timeMs: Math.max(this.#own.timeMs, entry.timeMs) };
    return { ...entry, operations };
  }

  /** Carries out the proven step. Returns false if it is a merge whose source this store has lost. */
  #changeRange(epochVersion: number): boolean {
    const { split, merge } = this.#unproven ?? {};
    let { start, end } = this.#own;
    if (split !== undefined) {
      // A real replica of the new region has at least the same rows, so it must rank higher.
      const created = { regionId: split.regionId, start: split.key, lastTerm: 0, lastIndex: 0 };
      this.#splitOff.push({ ...this.#own, ...created, rangeVersion: epochVersion });
      end = split.key;
    } else if (merge?.kind === 'commit') {
      const source = this.#host.regionOf(merge.source.regionId);
      const isPrepared = source?.dependsOn?.index === merge.source.dependsOn?.index;
      if (source?.state !== 'live' || !isPrepared) return false;
      if (end && source.start && compareArrays(end, source.start) === 0) end = source.end;
      else start = source.start;
      this.maxVersion = Math.max(this.maxVersion, source.maxVersion);
      this.merged = [...this.merged, { regionId: source.regionId, version: epochVersion }];
    }
    this.#own = { ...this.#own, start, end, rangeVersion: epochVersion };
    this.#unproven = undefined;
    return true;
  }
}
