/** Two regions on three stores, whose rows are in one table per store, and helpers that corrupt that table. */

import { expect } from 'vitest';
import { CorruptionError } from '../../../../src/base/errors.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import type { OpenOptions } from '../../../../src/engine/options.js';
import type { TableReader } from '../../../../src/engine/sst/table-reader.js';
import type { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { utf8 } from '../../../support/utf8.js';
import { type GroupOptions, IDS } from '../store-group.js';
import { put, TwoRegions } from '../two-regions.js';

/** Region 1 has the keys that begin with "a", and region 2 those with "x". */
export const KEYS = ['a', 'x'].flatMap((letter) =>
  Array.from({ length: 43 }, (_, i) => `${letter}${String(i).padStart(2, '0')}`),
);
export const valueOf = (key: string): string => key.repeat(40);

const ENGINE: OpenOptions = {
  cacheBytes: 0,
  blockBytes: 1024,
  valueThreshold: 100_000,
  autoCompaction: false,
};

export class CorruptGroup extends TwoRegions {
  constructor(seed: number, { engine, ...options }: GroupOptions = {}) {
    super(seed, { ...options, engine: { ...ENGINE, memtableBytes: 256 * 1024, ...engine } });
  }

  /** Starts the stores, writes all keys and flushes them. Store 1 then leads both regions. */
  override async start(): Promise<this> {
    await super.start();
    for (const letter of ['a', 'x']) {
      const keys = KEYS.filter((key) => key.startsWith(letter));
      const operations = keys.map((key) => put(key, valueOf(key)));
      const { outcome } = await this.ask(letter, { kind: 'write', conditions: [], operations });
      expect(outcome).toBe('done');
    }
    await this.lead(1, 1);
    await this.lead(2, 1);
    await this.group.until(() => IDS.every((id) => this.isComplete(id)));
    for (const id of IDS) await this.finish(this.store(id).db.db.flush());
    return this;
  }

  store(storeId: number): OpenedStore {
    return this.group.stores.get(storeId) as OpenedStore;
  }

  disk(storeId: number): MemFs {
    return this.group.disks.get(storeId) as MemFs;
  }

  /** Lets time pass until the promise has settled. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => void (isOver = true);
    promise.then(end, end);
    await this.group.until(() => isOver);
    return promise;
  }

  /** The store's largest table. */
  table(storeId: number): TableReader {
    const tables = this.store(storeId).db.reader.state.tree.tables();
    return tables.reduce((a, b) => (a.meta.bytes >= b.meta.bytes ? a : b)).reader;
  }

  /** Flips a byte in the block that holds the key. Returns the error that a scrub would report. */
  corruptBlock(storeId: number, key: string, family = FAMILY_DEFAULT): CorruptionError {
    const table = this.table(storeId);
    const target = encodeKey(family, key);
    const block = [...table.blocks()].find(({ separator }) => Buffer.compare(separator, target) >= 0);
    return this.corrupt(storeId, table.path, block?.offset ?? 0);
  }

  corruptPart(storeId: number, part: 'filter' | 'index' | 'footer'): CorruptionError {
    const table = this.table(storeId);
    const { data, filter } = table.partBytes;
    const offsets = { filter: data, index: data + filter, footer: table.meta.bytes - 20 };
    table.dropIndex();
    return this.corrupt(storeId, table.path, offsets[part]);
  }

  corrupt(storeId: number, file: string, offset: number): CorruptionError {
    this.disk(storeId).rot(file, offset + 2, 0x55);
    return new CorruptionError('block checksum mismatch', { file, offset });
  }

  /**
   * Leaves a follower with a lost range in region 2: the repair of region 1 drops a block that both share. Repair
   * requests stay cut off.
   */
  async loseSharedBlock(storeId: number): Promise<void> {
    const { group } = this;
    const onlyFor = (regionId: number): void => {
      group.isLost = (message) => message.kind === 'repair' && message.payload.regionId !== regionId;
    };
    onlyFor(2);
    this.store(storeId).store.repair.onCorruption(this.corruptBlock(storeId, 'x00'));
    await group.until(() => this.count(storeId, 'snapshot deferred') === 1);
    onlyFor(1);
    await group.until(() => this.count(storeId, 'corrupt file salvaged') === 1);
  }

  /** Lets every store wait for a new region. Returns the step that splits it off its parent. */
  async prepareSplit(parent: number, key: string, regionId: number): Promise<() => Promise<void>> {
    const peers: { storeId: number; peerId: number }[] = [];
    for (const storeId of IDS) peers.push({ storeId, peerId: await this.join(storeId, regionId) });
    return async () => {
      const call = { kind: 'split', key: utf8(key), regionId, peers } as const;
      expect((await this.group.do(call, undefined, parent)).failure).toBeUndefined();
    };
  }

  /** True if the store's own engine has the right value for every key. */
  isComplete(storeId: number): boolean {
    const { reader } = this.store(storeId).db;
    try {
      return KEYS.every((key) => {
        const value = reader.get(FAMILY_DEFAULT, utf8(key), 0);
        return new TextDecoder().decode(value) === valueOf(key);
      });
    } catch (error) {
      if (error instanceof CorruptionError) return false;
      throw error;
    }
  }

  /** The ids of the regions for which the store has raised the alarm. */
  corruptRegions(storeId: number): number[] {
    const { list } = this.store(storeId).regions.alarms;
    return list.flatMap(({ kind, regionId }) => (kind === 'corrupt-replica' ? [regionId] : []));
  }

  count(storeId: number, event: string): number {
    return this.group.logs.get(storeId)?.lines.filter((line) => line.event === event).length ?? 0;
  }

  /** Waits until no store has a corrupt file or a lost range, and checks all their rows. */
  async untilRepaired(ticks?: number): Promise<void> {
    const isRepaired = (id: number): boolean => {
      const { lost, salvager } = this.store(id).db;
      return lost.isEmpty && salvager.files.size + this.corruptRegions(id).length === 0;
    };
    await this.group.until(() => IDS.every(isRepaired), ticks);
    for (const id of IDS) {
      const { store, db } = this.store(id);
      expect(store.failure).toBe('');
      expect(this.isComplete(id)).toBe(true);
      expect(db.reader.state.tree.tables().flatMap(({ reader }) => reader.verify())).toEqual([]);
    }
  }

  /** Reads like a client, which follows the leadership. */
  async readAtLeader(key: string): Promise<string> {
    for (let i = 0; i < 50; i++) {
      const value = await this.read(key);
      if (value !== 'NOKV_NOT_LEADER') return value;
    }
    return 'no leader answers';
  }
}
