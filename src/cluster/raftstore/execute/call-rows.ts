/**
 * What the rows of read-only and of writing `execute` calls have in common: the region's bounds, the disk, and the time
 * offset.
 */

import { NokvError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { ABORTED } from '../../../engine/async/async-read.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { ExecuteCall } from '../../rpc/messages/execute.js';
import type { FoundValue, RowOperation, Unchanged } from '../../rpc/messages/kv.js';
import { checkKey } from '../mvcc/write-evaluator.js';
import type { RegionMeta } from '../region/metadata.js';
import type { TrafficMeter } from '../status/traffic-meter.js';
import type { NodeClocks } from '../time/node-clocks.js';
import { shiftExpiry } from '../time/wall-times.js';
import { type Evaluation, type Evaluators, type LeaderRows, UNAVAILABLE } from './evaluator.js';

export interface ExecutionHost {
  readonly db: ClusterDb;
  readonly evaluators: Evaluators | undefined;
  readonly clocks: Pick<NodeClocks, 'offsetMs'>;
  readonly traffic: TrafficMeter;
}

export abstract class CallRows implements LeaderRows {
  abstract readonly isReadOnly: boolean;
  readonly nowMs: number;
  /** The lead of the cluster time over the wall time (time/wall-times.ts). The evaluator sees only wall times. */
  protected readonly offsetMs: number;
  readonly #host: ExecutionHost;
  readonly #region: RegionMeta;
  /** The first failure of the engine. It refuses the whole call, whatever the evaluator has made of it. */
  #failure: { readonly error: unknown } | undefined = undefined;

  /** `timeMs` is in cluster time. */
  constructor(host: ExecutionHost, region: RegionMeta, timeMs: number) {
    this.offsetMs = host.clocks.offsetMs;
    this.nowMs = timeMs - this.offsetMs;
    this.#host = host;
    this.#region = region;
  }

  /** @throws NokvError NOKV_REFUSED without the call's evaluator; the errors of the evaluator and of the engine */
  evaluate({ evaluator: id, input, key }: ExecuteCall): Evaluation {
    const evaluator = this.#host.evaluators?.get(id);
    if (evaluator === undefined) {
      throw new NokvError('NOKV_REFUSED', `Cannot execute: this node has no evaluator ${id}`);
    }
    this.#host.traffic.keys.record(key, true);
    const evaluation = evaluator.evaluate(input, this);
    if (this.#failure !== undefined) throw this.#failure.error;
    return evaluation;
  }

  get(family: number, key: Uint8Array): FoundValue | undefined {
    this.mustHold(family, key);
    const found = this.find(family, key);
    this.#host.traffic.addReads(1, found?.value.length ?? 0);
    return found === undefined || this.offsetMs === 0 ? found : shiftExpiry(found, -this.offsetMs);
  }

  abstract isUnchanged(read: Unchanged): boolean;
  abstract write(operations: readonly RowOperation[]): void;

  /** Like `get`, for a row of this region, and with the expiry in cluster time. */
  protected abstract find(family: number, key: Uint8Array): FoundValue | undefined;

  /** @throws UNAVAILABLE for a row of another region; NokvError NOKV_INVALID for a row that no region can store */
  protected mustHold(family: number, key: Uint8Array): void {
    checkKey(family, key);
    if (!containsKey(this.#region, key)) throw UNAVAILABLE;
  }

  /** Reads from the engine. @throws UNAVAILABLE if the read fails, or would block the thread on a slow disk */
  protected fromEngine<T>(read: () => T): T {
    const { diskReads } = this.#host.db;
    try {
      const found = diskReads.isSlow ? diskReads.tryInMemory(read) : read();
      if (found !== ABORTED) return found;
    } catch (error) {
      this.#failure ??= { error };
    }
    throw UNAVAILABLE;
  }
}
