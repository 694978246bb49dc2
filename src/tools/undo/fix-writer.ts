/**
 * Writes the fixes of an undo in batches. Each fix applies only if its key has not been written since a given version.
 */

import type { Condition, RowOperation } from '../../cluster/rpc/messages/kv.js';
import { stagingLost } from './collections.js';
import { BATCH_BYTES, BATCH_ROWS, bytesOfAll, type UndoCalls } from './undo-calls.js';

/** The operations that put one key back. They are applied atomically. */
export interface Fix {
  readonly family: number;
  readonly key: Uint8Array;
  readonly operations: readonly RowOperation[];
  /** Called once it is known whether the fix was applied. */
  readonly onEnd: (isApplied: boolean) => void;
}

export class FixWriter {
  readonly #calls: UndoCalls;
  readonly #since: number;
  #fixes: Fix[] = [];
  #bytes = 0;
  #rows = 0;

  constructor(calls: UndoCalls, since: number) {
    this.#calls = calls;
    this.#since = since;
  }

  /** Adds a fix to the open batch. If the fix does not fit, that batch is written, and the fix begins the next one. */
  async add(fix: Fix): Promise<void> {
    const [bytes, rows] = [fix.key.length + bytesOfAll(fix.operations), Math.max(1, fix.operations.length)];
    const isFull = this.#bytes + bytes > BATCH_BYTES || this.#rows + rows > BATCH_ROWS;
    const full = isFull ? this.#take() : [];
    this.#fixes.push(fix);
    this.#bytes += bytes;
    this.#rows += rows;
    await this.#write(full);
  }

  flush(): Promise<void> {
    return this.#write(this.#take());
  }

  /** Writes the fix that publishes a staged collection. It cannot wait for a batch, because its staging row expires. */
  async publish(fix: Fix, conditions: readonly Condition[]): Promise<boolean> {
    const unmet = await this.#send([fix], conditions);
    if (unmet >= 0 && unmet < conditions.length) throw stagingLost();
    fix.onEnd(unmet < 0);
    return unmet < 0;
  }

  /** True if the key has not been written since the version. */
  async isUntouched(family: number, key: Uint8Array): Promise<boolean> {
    return (await this.#send([{ family, key, operations: [] }], [])) < 0;
  }

  #take(): Fix[] {
    const fixes = this.#fixes;
    [this.#fixes, this.#bytes, this.#rows] = [[], 0, 0];
    return fixes;
  }

  async #write(fixes: readonly Fix[]): Promise<void> {
    if (fixes.length === 0) return;
    const unmet = await this.#send(fixes, []);
    if (unmet < 0) {
      for (const fix of fixes) fix.onEnd(true);
      return;
    }
    (fixes[unmet] as Fix).onEnd(false);
    // A store names only one conflict. Halving the rest keeps many conflicts from sending the whole batch again for
    // each of them.
    const rest = fixes.filter((_, i) => i !== unmet);
    await this.#write(rest.slice(0, rest.length >> 1));
    await this.#write(rest.slice(rest.length >> 1));
  }

  #send(fixes: readonly Omit<Fix, 'onEnd'>[], conditions: readonly Condition[]): Promise<number> {
    const unchanged = fixes.map(({ family, key }) => ({
      family,
      rows: { key },
      since: this.#since,
      expiresAt: 0,
    }));
    return this.#calls.write({
      conditions,
      unchanged,
      operations: fixes.flatMap(({ operations }) => operations),
    });
  }
}
