/** Implements SharedRows. A row's key is `redis/` followed by its name, in the internal column family. */
import { MIB } from '../../../base/limits.js';
import { type ClusterCalls, resultOf } from '../../../client/routing/cluster-calls.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import type { Condition, RowOperation, ScanResult } from '../../../rpc/messages/kv.js';
import { watchName } from '../../backend.js';
import type { ListedRow, SharedRows } from '../../group/cluster-link.js';

const PAGE_ROWS = 1000;
const PAGE_BYTES = 4 * MIB;
const family = FAMILY_REPLICATED_SYSTEM;

const keyOf = (name: string): Buffer => Buffer.from(`redis/${name}`, 'latin1');

export class InternalRows implements SharedRows {
  readonly #calls: ClusterCalls;

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
  }

  async get(names: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const found: (Uint8Array | undefined)[] = [];
    while (found.length < names.length) {
      const keys = names.slice(found.length).map(keyOf);
      const call = { kind: 'get', family, keys, bytesMax: PAGE_BYTES, at: undefined } as const;
      const { values } = resultOf('get', await this.#calls.run('read', call, 0));
      for (const row of values) found.push(row && Buffer.from(row.value));
    }
    return found;
  }

  async put(name: string, value: Uint8Array, ttlMs: number): Promise<void> {
    const put = { type: 'put', family, key: keyOf(name), value, ttlMs, expiresAt: 0 } as const;
    await this.#write([], [put], value.length);
  }

  replace(name: string, before: Uint8Array | undefined, value: Uint8Array): Promise<boolean> {
    const key = keyOf(name);
    const put = { type: 'put', family, key, value, ttlMs: 0, expiresAt: 0 } as const;
    return this.#write([{ family, key, value: before }], [put], value.length);
  }

  async list(prefix: string): Promise<ListedRow[]> {
    const { rows, nowMs } = await this.#scan(prefix, false);
    const { length } = keyOf(prefix);
    return rows.map(({ key, value, expiresAt }) => {
      const leftMs = expiresAt === 0 ? Infinity : expiresAt - nowMs;
      return { name: watchName(key).slice(length), value: Buffer.from(value), leftMs };
    });
  }

  async clear(prefix: string): Promise<void> {
    for (;;) {
      const { rows, isEnd } = await this.#scan(prefix, true);
      const deletes = rows.map(({ key }) => ({ type: 'del', family, key }) as const);
      if (deletes.length > 0) await this.#write([], deletes, 0);
      if (isEnd) return;
    }
  }

  async #scan(prefix: string, isKeysOnly: boolean): Promise<ScanResult> {
    const range = { family, ...keyRangeOf({ prefix: keyOf(prefix) }), isReverse: false };
    const limits = { rowsMax: PAGE_ROWS, bytesMax: PAGE_BYTES, isKeysOnly, at: undefined };
    return resultOf(
      'scan',
      await this.#calls.run('read', { kind: 'scan', ...range, ...limits }, 0),
    );
  }

  async #write(
    conditions: readonly Condition[],
    operations: readonly RowOperation[],
    bytes: number,
  ): Promise<boolean> {
    const result = await this.#calls.run('write', { kind: 'write', conditions, operations }, bytes);
    return resultOf('write', result).unmet < 0;
  }
}
