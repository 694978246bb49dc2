/** Operator commands on whole stores: drain a store, cancel the drain, and remove an empty store from the registry. */

import { NokvError } from '../../base/errors.js';
import type { ReportedStore, StoresCall } from '../rpc/messages/pd.js';
import { reportStores } from './cluster-view.js';
import { drainedRow, isDrained, type PdRow, readNumber } from './pd-rows.js';
import type { Registry } from './registry.js';
import { SILENT_MS } from './schedule/snapshot.js';

export class StoreCommands {
  readonly #registry: Registry;
  readonly #write: (rows: readonly PdRow[]) => Promise<void>;
  readonly #deadMs: number;
  /** The ids of the drained stores, as persisted. */
  readonly #drained: Set<number>;

  /** `write` rejects once this member has lost the leadership. @throws FormatError, CorruptionError */
  constructor(
    registry: Registry,
    rows: readonly PdRow[],
    deadMs: number,
    write: (rows: readonly PdRow[]) => Promise<void>,
  ) {
    this.#registry = registry;
    this.#write = write;
    this.#deadMs = deadMs;
    this.#drained = new Set(rows.filter(isDrained).map(readNumber));
  }

  get drained(): ReadonlySet<number> {
    return this.#drained;
  }

  report(nowMs: number): readonly ReportedStore[] {
    return reportStores(this.#registry, this.#drained, this.#deadMs, nowMs);
  }

  /**
   * Runs a command, and resolves when its effect is durable. @throws (rejects) NokvError NOKV_NOT_FOUND, NOKV_INVALID;
   * as `write`
   */
  async run({ step, storeId }: StoresCall, nowMs: number): Promise<void> {
    if (step === 'look') return;
    const store = this.report(nowMs).find((one) => one.storeId === storeId);
    if (store === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', `There is no store ${storeId}`, {
        hint: 'See nokv stores',
      });
    }
    // After a pause of PD, an old last report does not show that the store has stopped.
    const silentMs = nowMs - (this.#registry.known.get(storeId)?.heardMs ?? nowMs);
    if (step === 'remove') mustBeEmpty({ ...store, silentMs }, this.#registry.isComplete);
    const isSo = step === 'drain';
    if (isSo !== this.#drained.has(storeId)) await this.#write([drainedRow(storeId, isSo)]);
    if (isSo) this.#drained.add(storeId);
    else this.#drained.delete(storeId);
    if (step === 'remove') this.#registry.forget(storeId);
  }
}

/**
 * Checks that a store may be removed. `isComplete` says that the leaders of all regions have reported.
 * @throws NokvError NOKV_INVALID
 */
function mustBeEmpty({ storeId, replicas, silentMs }: ReportedStore, isComplete: boolean): void {
  if (replicas > 0) {
    const some = replicas === 1 ? '1 replica' : `${replicas} replicas`;
    throw new NokvError('NOKV_INVALID', `Cannot remove store ${storeId}: it has ${some}`, {
      hint: `First: nokv stores drain ${storeId} --wait 10m`,
    });
  }
  if (!isComplete) {
    const message = `Cannot remove store ${storeId}: it may have replicas of regions that have not reported`;
    throw new NokvError('NOKV_INVALID', message, {
      hint: 'Try again when "nokv regions" shows a leader for every region',
    });
  }
  if (silentMs <= SILENT_MS) {
    throw new NokvError('NOKV_INVALID', `Cannot remove store ${storeId}: its node runs`, {
      hint: 'Stop it, and try again ten seconds later',
    });
  }
}
