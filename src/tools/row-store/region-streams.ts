/**
 * Writes the batches of an import into a cluster, region by region. Each batch is cut into one part per region and
 * column family. A part commits with one Raft entry, whereas a batch across regions would need a two-phase commit,
 * which writes every row twice.
 *
 * Invariant: a part is sent only after every earlier part whose key range overlaps its own has been acknowledged. So a
 * later row of a key always wins. Unsorted input thus forms one stream of parts per region, and the parts of sorted
 * input are all in flight together. The order depends on keys and not on regions, so it survives splits and merges. The
 * client commits a part whose region has been split since the cut as a transaction, and the next batch is cut along the
 * new borders.
 */

import { isConditional, valueBytes } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { assert } from '../../base/assert.js';
import { compareArrays } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { BusyError, TimeoutError } from '../../base/errors.js';
import type { RowOperation } from '../../cluster/rpc/messages/kv.js';
import type { ClusterCalls } from '../../library/client/cluster-calls.js';
import type { RowWrite } from './row-store.js';

/**
 * Bulk writes are repeated, so that they outlast a busy or leaderless cluster. With the default timeout, the attempts
 * take two minutes.
 */
const ATTEMPTS = 12;
/** The pause after a refusal for overload grows by this much with each attempt. */
const BUSY_PAUSE_MS = 1000;

interface Part {
  readonly family: number;
  readonly operations: RowOperation[];
  bytes: number;
  /** The lowest and the highest key. */
  first: Uint8Array;
  last: Uint8Array;
}

export class RegionStreams {
  readonly #calls: Pick<ClusterCalls, 'regionOf' | 'run'>;
  readonly #clock: Pick<Clock, 'sleep'>;
  /** The parts that wait or are in flight, with promises of their end. The promises never reject. */
  readonly #pending = new Map<Part, Promise<void>>();
  /**
   * After a failure nothing more is sent, because the failed part may still be applied, and would then overwrite later
   * rows.
   */
  #failure: { readonly error: unknown } | undefined;

  constructor(calls: Pick<ClusterCalls, 'regionOf' | 'run'>, clock: Pick<Clock, 'sleep'>) {
    this.#calls = calls;
    this.#clock = clock;
  }

  /**
   * Sends the writes, and settles when none of them is in flight any more. Their buffers must not change
   * until then. @throws (rejects) the first error of any part so far; some of the writes may have been applied
   */
  async write(writes: readonly RowWrite[]): Promise<void> {
    const ends = [...predecessorsOf(this.#cut(writes), this.#pending)].map(([part, before]) => {
      const end = this.#send(part, before);
      this.#pending.set(part, end);
      return end;
    });
    await Promise.all(ends);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  #cut(writes: readonly RowWrite[]): Part[] {
    const parts = new Map<number, Part>();
    for (const write of writes) {
      const operation = operationOf(write);
      const { family, key } = operation;
      // Keys without a cached route share region 0. The client learns their routes when it writes them.
      const id = this.#calls.regionOf(key) * 256 + family;
      let part = parts.get(id);
      if (part === undefined) parts.set(id, (part = { family, operations: [], bytes: 0, first: key, last: key }));
      else if (compareArrays(key, part.last) > 0) part.last = key;
      else if (compareArrays(key, part.first) < 0) part.first = key;
      part.operations.push(operation);
      part.bytes += key.length + (operation.type === 'put' ? operation.value.length : 0);
    }
    return [...parts.values()];
  }

  async #send(part: Part, before: readonly Promise<void>[]): Promise<void> {
    const call = { kind: 'write', conditions: [], operations: part.operations } as const;
    try {
      await Promise.all(before);
      if (this.#failure === undefined) await withRetries(() => this.#calls.run('batch', call, part.bytes), this.#clock);
    } catch (error) {
      this.#failure ??= { error };
    }
    this.#pending.delete(part);
  }
}

/**
 * Repeats a write after a timeout that had no effect. With a clock, it also repeats a write that was refused for
 * overload.
 */
export async function withRetries(write: () => Promise<unknown>, clock?: Pick<Clock, 'sleep'>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await write();
      return;
    } catch (error) {
      const isBusy = error instanceof BusyError && clock !== undefined;
      const mayRepeat = (isBusy || error instanceof TimeoutError) && error.outcome === 'none';
      if (!mayRepeat || attempt === ATTEMPTS) throw error;
      // eslint-disable-next-line no-restricted-syntax -- only an overload needs a pause, and not every caller has a clock
      if (isBusy) await clock.sleep(attempt * BUSY_PAUSE_MS);
    }
  }
}

/**
 * Returns, for each new part, the ends of the pending parts that overlap it. It sweeps over all parts in key order,
 * because a batch may have thousands of parts, and comparing every pair would take longer than writing them.
 */
function predecessorsOf(parts: readonly Part[], pending: ReadonlyMap<Part, Promise<void>>): Map<Part, Promise<void>[]> {
  const found = new Map(parts.map((part): [Part, Promise<void>[]] => [part, []]));
  const link = (later: Part, earlier: Part): void => {
    const end = pending.get(earlier);
    if (end !== undefined) found.get(later)?.push(end);
  };
  const sorted = [...pending.keys(), ...parts].sort((a, b) => a.family - b.family || compareArrays(a.first, b.first));
  let open: Part[] = [];
  for (const part of sorted) {
    open = open.filter(({ family, last }) => family === part.family && compareArrays(part.first, last) <= 0);
    for (const other of open) {
      link(part, other);
      link(other, part);
    }
    open.push(part);
  }
  return found;
}

/** Unlike `ClusterClient.batch`, this function copies no bytes, and leaves the limits of keys to the store. */
function operationOf(write: RowWrite): RowOperation {
  assert(!isConditional(write), 'region streams: a write has no condition');
  const [family, key] = [familyOf(write), valueBytes(write.key)];
  if (write.type === 'del') return { type: 'del', family, key };
  const { ttlMs = 0, expiresAt = 0 } = write;
  return { type: 'put', family, key, value: valueBytes(write.value), ttlMs, expiresAt };
}
