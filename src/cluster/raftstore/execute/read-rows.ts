/**
 * The rows of a read-only `execute` call. The call has passed the stages of read/read-queue.ts, and reads the applied
 * state under the same rules as a get of the newest state.
 */

import type { FoundValue } from '../../rpc/messages/kv.js';
import type { Proposal } from '../mvcc/proposals.js';
import { type ReadTimes, type RegionReader, TIME_UNKNOWN } from '../mvcc/region-reader.js';
import type { RegionMeta } from '../region/metadata.js';
import type { ReadRules } from '../txn/read-rules.js';
import { CallRows, type ExecutionHost } from './call-rows.js';
import { UNAVAILABLE } from './evaluator.js';

export interface ReadRowsParts {
  readonly region: RegionMeta;
  readonly reader: RegionReader;
  readonly rules: ReadRules;
  readonly times: ReadTimes;
  /** Hides the writes that the engine already shows, but that `region` and the lock table do not include yet. */
  readonly versionMax: number;
}

export class ReadRows extends CallRows {
  readonly isReadOnly = true;
  /**
   * Set if the evaluation is void and must be repeated: after an entry has replicated the time, or has removed a lock.
   */
  waitsFor: typeof TIME_UNKNOWN | Proposal | undefined = undefined;
  readonly #parts: ReadRowsParts;

  constructor(host: ExecutionHost, parts: ReadRowsParts) {
    super(host, parts.region, parts.times.leaderMs);
    this.#parts = parts;
  }

  protected find(family: number, key: Uint8Array): FoundValue | undefined {
    const { reader, rules, times, versionMax } = this.#parts;
    this.waitsFor ??= rules.blockerOfNewest({ family, key }, times.leaderMs);
    if (this.waitsFor !== undefined) throw UNAVAILABLE;
    const found = this.fromEngine(() => reader.value(family, key, times, versionMax));
    if (found !== TIME_UNKNOWN) return found;
    this.waitsFor = found;
    throw UNAVAILABLE;
  }

  isUnchanged(): boolean {
    throw UNAVAILABLE;
  }

  write(): void {
    throw UNAVAILABLE;
  }
}
