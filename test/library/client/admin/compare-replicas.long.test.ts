import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../../src/base/errors.js';
import type { RowRange } from '../../../../src/base/key-range.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { sumOfFamilies } from '../../../../src/engine/digest/family-totals.js';
import { digestText } from '../../../../src/engine/digest/row-digest.js';
import { KIND_DELETE, KIND_PUT } from '../../../../src/engine/entry.js';
import { FAMILY_DEFAULT, familyName } from '../../../../src/engine/key.js';
import {
  type PageReader,
  compareReplicas,
  type ReplicaDigest,
} from '../../../../src/library/client/admin/compare-replicas.js';
import { IDS, startGroup, type StoreGroup } from '../../../cluster/raftstore/store-group.js';
import { utf8 } from '../../../support/utf8.js';

const KEYS = Array.from({ length: 300 }, (_, i) => `k${1000 + i}`);

async function started(seed: number, options = {}): Promise<StoreGroup> {
  const group = await startGroup(seed, options);
  await Promise.all([group.put('k', 'first'), group.until(() => group.leader() !== undefined)]);
  return group;
}

async function fill(group: StoreGroup, value: string): Promise<void> {
  for (let i = 0; i < KEYS.length; i += 50) {
    const operations = KEYS.slice(i, i + 50).map((key) => {
      const row = { family: FAMILY_DEFAULT, key: utf8(key), value: utf8(value) };
      return { type: 'put' as const, ...row, ttlMs: 0, expiresAt: 0 };
    });
    await group.do({ kind: 'write', conditions: [], operations }, group.name());
  }
}

const appliedOf = (group: StoreGroup, id: number): number =>
  [...(group.stores.get(id)?.store.peers ?? [])][0]?.region.applied ?? 0;

/** Waits until all replicas have the same applied index. */
async function level(group: StoreGroup): Promise<void> {
  await group.until(() => new Set(IDS.map((id) => appliedOf(group, id))).size === 1);
}

async function pagesOf(group: StoreGroup, ids: readonly number[]): Promise<PageReader[]> {
  const at = await group.snapshot();
  await level(group);
  return ids.map((id): PageReader => {
    return async (family, { start, end }, rowsMax) => {
      const call = { kind: 'digest', family, start, end, rowsMax, applied: 0, at } as const;
      const { result } = await group.ask(group.stores.get(id) as OpenedStore, call);
      if (result?.kind !== 'digest') throw new Error('no digest');
      return result;
    };
  });
}

async function compare(group: StoreGroup, ids: readonly number[] = IDS) {
  return compareReplicas(await pagesOf(group, ids), () => Promise.resolve());
}

const digestsOf = (found: readonly ReplicaDigest[]): string[] =>
  found.map(({ families }) => digestText(sumOfFamilies(families)));

const shown = (span: RowRange | undefined): string =>
  span === undefined
    ? 'same'
    : [familyName(span.family), span.start, span.end].map((one) => String(one && Buffer.from(one))).join(' ');

/** Changes one replica directly, bypassing Raft. */
async function change(
  group: StoreGroup,
  id: number,
  key: string,
  value: string | undefined,
  version: number,
): Promise<void> {
  const kind = value === undefined ? KIND_DELETE : KIND_PUT;
  const row = { family: FAMILY_DEFAULT, key: utf8(key), value: utf8(value ?? '') };
  await group.stores.get(id)?.db.db.commit([{ kind, ...row, expiresAt: 0, version }], 'os');
}

describe('compared replicas', () => {
  it('are equal after one has installed a snapshot', async () => {
    await using group = await started(1, { limits: { keptBytes: 2000, keptBytesMax: 4000 } });
    const leader = group.leader()?.store.options.storeId;
    const behind = IDS.find((id) => id !== leader) as number;
    await fill(group, 'first');
    group.cutOff.add(behind);
    for (const value of ['second', 'third']) await fill(group, value.repeat(10));
    await group.pass(2000);
    group.cutOff.clear();
    await level(group);
    const events = group.logs.get(behind)?.lines.map(({ event }) => event);
    expect(events).toContain('snapshot installed');
    const found = await compare(group);
    expect(found.map(({ difference }) => difference)).toEqual([undefined, undefined, undefined]);
    expect(new Set(digestsOf(found)).size).toBe(1);
    expect(found[0]?.families.default.rows).toBe(301);
  });

  it.each([
    ['another value', 'k1123', 'x', 'default k1123 k1124'],
    ['a row less', 'k1299', undefined, 'default k1299 undefined'],
    ['a row more', 'k1123+', 'x', 'default k1123 k1124'],
    ['a row more before all others', 'a', 'x', 'default undefined k1000'],
  ])('show %s, with its location and the replicas that have it', async (_what, key, value, where) => {
    await using group = await started(2);
    await fill(group, 'value');
    const { version } = await group.snapshot();
    await level(group);
    await change(group, 2, key, value, version);
    for (const ids of [IDS, [2, 1, 3], [1, 2]]) {
      const found = await compare(group, ids);
      const expected = ids.map((id) => (id === 2 ? where : 'same'));
      expect(found.map(({ difference }) => shown(difference))).toEqual(expected);
      const digests = digestsOf(found);
      expect(new Set(digests).size).toBe(2);
      expect(digests.filter((one) => one === digests[ids.indexOf(1)])).toHaveLength(ids.length - 1);
    }
  });

  it('are still compared if one fails midway, even the first', async () => {
    await using group = await started(3);
    await fill(group, 'x'.repeat(30_000));
    const whole = await compare(group);
    const pages = await pagesOf(group, IDS);
    const [first] = pages as [PageReader];
    let left = 3;
    pages[0] = (...call) => (left-- > 0 ? first(...call) : Promise.reject(failure('NOKV_IO')));
    const found = await compareReplicas(pages, () => Promise.resolve());
    expect(found.map(({ problem }) => problem)).toEqual(['lost', '', '']);
    expect(digestsOf(found).slice(1)).toEqual(digestsOf(whole).slice(1));
    expect(found.map(({ difference }) => difference)).toEqual([undefined, undefined, undefined]);
    // This error ends the comparison for all replicas.
    pages[0] = () => Promise.reject(failure('NOKV_CHANGED'));
    await expect(compareReplicas(pages, () => Promise.resolve())).rejects.toThrow('lost');
  });
});

const failure = (code: 'NOKV_IO' | 'NOKV_CHANGED'): NokvError => new NokvError(code, 'lost');
