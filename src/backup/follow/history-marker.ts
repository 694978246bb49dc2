/**
 * Proves that a cluster still has the history that its log holds. Timestamps, terms and versions cannot prove that, because a cluster that
 * was put back to an older copy passes them all again. The follower therefore keeps a counter in a row of the cluster:
 *
 * 1. Before it reads changes, it raises the counter, on the condition that the row has not changed since it was checked.
 * 2. After it has read them, it checks the row again, and records the counter in the log's position.
 *
 * A copy of the cluster that lacks a logged change was taken before step 1, so its counter is below that of the position.
 */
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { type ClusterCalls, resultOf } from '../../client/routing/cluster-calls.js';
import { FAMILY_NOTES } from '../../engine/key.js';
import { containsKey } from '../../raftstore/region/contains.js';
import type { FoundValue } from '../../rpc/messages/kv.js';
import { markerCounter, markerKey, markerPut } from '../../rpc/messages/log-marker.js';
import type { ResolvedRange } from './survey-answers.js';

/** The call as errors name it. */
const NAME = 'check the history of the cluster';

export class HistoryMarker {
  readonly id: string;
  /** The cluster must have at least this counter. It is 0 while the follower has not been allowed to write the row. */
  counter: number;
  readonly #log: Env['log'];
  readonly #calls: ClusterCalls;
  readonly #key: Uint8Array;
  /** The version of the row at the last check. */
  #rowVersion: number | undefined;
  /** The highest version of the row's region in the survey before the last check. */
  #checkedVersion: number | undefined;
  #isDenied = false;

  constructor(log: Env['log'], calls: ClusterCalls, id: string, counter: number) {
    this.id = id;
    this.counter = counter;
    this.#log = log;
    this.#calls = calls;
    this.#key = markerKey(id);
  }

  /** True if the last write of a range is the marker itself, which then proves all earlier writes of that range. */
  isLastWriteOf(range: ResolvedRange): boolean {
    return range.maxVersion === this.#rowVersion && containsKey(range, this.#key);
  }

  /** @throws (rejects) NokvError NOKV_HISTORY_GONE; NOKV_BUSY if the row has changed meanwhile; the errors of a call */
  async raise(): Promise<void> {
    const value = (await this.#read())?.value;
    const counter = this.counter + 1;
    const conditions = [{ family: FAMILY_NOTES, key: this.#key, value }];
    const call = { kind: 'write', conditions, operations: [markerPut(this.id, counter)] } as const;
    try {
      if (resultOf('write', await this.#calls.run(NAME, call, 0)).unmet < 0) this.counter = counter;
      else throw new NokvError('NOKV_BUSY', `Cannot ${NAME}: it has changed`, { retryable: true });
    } catch (error) {
      // Stores of earlier releases refuse the row to a user who may only read.
      if (!hasCode(error, 'NOKV_DENIED')) throw error;
      const hint = 'Upgrade all stores, or give the user of the follower write access to all keys';
      if (!this.#isDenied)
        this.#log.write('warn', 'change log may not notice a rollback of the cluster', { hint });
      this.#isDenied = true;
    }
  }

  /**
   * Checks the row at the end of a round. `ranges` is the round's survey. A region whose highest version is unchanged has the same
   * row, so an idle round sends no request and wakes no region.
   * @throws (rejects) NokvError NOKV_HISTORY_GONE; the errors of a call
   */
  async check(ranges: readonly ResolvedRange[], hasRead: boolean): Promise<void> {
    const version = ranges.find((range) => containsKey(range, this.#key))?.maxVersion;
    if (!hasRead && version === this.#checkedVersion) return;
    await this.#read();
    this.#checkedVersion = version;
  }

  async #read(): Promise<FoundValue | undefined> {
    const row = { family: FAMILY_NOTES, keys: [this.#key], withVersions: true };
    const call = { kind: 'get', bytesMax: 0, at: undefined, ...row } as const;
    const [found] = resultOf('get', await this.#calls.run(NAME, call, 0)).values;
    const counter = markerCounter(this.id, found?.value);
    if (counter < this.counter) throw rolledBack();
    this.counter = counter;
    this.#rowVersion = found?.version;
    return found;
  }
}

function rolledBack(): NokvError {
  const message = 'The cluster lacks changes that the log has, as after a return to an older copy';
  return new NokvError('NOKV_HISTORY_GONE', message);
}
