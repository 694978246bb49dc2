import { describe, expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { Prng } from '../../../src/base/prng.js';
import { KeyFinder, type KeyHistory } from '../../../src/engine/inspect/key-history.js';
import { openInspection } from '../../../src/engine/inspect/open-inspection.js';
import { FAMILY_DEFAULT, FAMILY_WRITE } from '../../../src/engine/key.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { unlessHidden } from '../../support/outcomes.js';
import { createDbEnv, flip, openSim, TINY, WORKDIR } from '../db-fixture.js';
import { openForTest } from '../open-for-test.js';
import { diskOf } from './disk-state.js';

const ALL = Number.POSITIVE_INFINITY;

interface Looked {
  readonly history: KeyHistory | undefined;
  readonly files: readonly string[];
}

/** Looks up the history of a key as a concurrent read-only process would. */
function look(
  { fs, clock }: { readonly fs: MemFs; readonly clock: SimEnv['clock'] },
  key: string,
  versionsMax = ALL,
  family = FAMILY_DEFAULT,
): Looked {
  const env: Env = createDbEnv(5, fs, { clock });
  const inspection = openInspection(env, WORKDIR, { withoutCurrent: true });
  const finder = new KeyFinder(inspection);
  try {
    const history = finder.find(family, new TextEncoder().encode(key), versionsMax);
    const damage = inspection.findings.all.filter(({ kind }) => kind !== 'orphan');
    return { history, files: damage.map(({ kind, file }) => `${kind} ${file}`) };
  } finally {
    finder.close();
    inspection.close();
  }
}

const statesOf = ({ history }: Looked): string[] =>
  (history?.versions ?? []).map(({ kind, state, seq, hidden_by: by }) => {
    return `${seq} ${kind} ${state}${by === null ? '' : ` by ${by}`}`;
  });

describe('the history of a key', () => {
  it('lists every version, what shadows it, where it is stored and how it got there', async () => {
    const { db, env } = await openForTest({ ...TINY, valueThreshold: 400, autoCompaction: false });
    await db.put('k', 'one');
    await db.flush();
    await db.put('k', 'x'.repeat(500));
    await db.flush();
    await db.del('k');
    await db.put('k', 'four');
    await db.deleteRange('a', 'z');
    await db.put('other', '');
    await db.put('k', 'six', { expiresAt: env.clock.nowMs() - 1 });
    const before = diskOf(env.fs, WORKDIR);
    const looked = look(env, 'k');
    expect(diskOf(env.fs, WORKDIR)).toEqual(before);
    expect(statesOf(looked)).toEqual([
      '7 put expired',
      '5 range-delete shadowed by 7',
      '4 put deleted by 5',
      '3 delete shadowed by 4',
      '2 put deleted by 3',
      '1 put shadowed by 2',
    ]);
    expect(looked.history).toMatchObject({
      reader_sees: 'nothing',
      versions: [
        { file: expect.stringMatching(/\.wal$/), is_in_memory: true, level: null },
        { key_range: { lower: Uint8Array.of(97), upper: Uint8Array.of(122) } },
        { value_bytes: 4, value_log: null },
        { value_bytes: null, key_range: null },
        { value_bytes: 500, value_log: { is_sound: true, bytes: expect.any(Number) } },
        {
          ...{ file: expect.stringMatching(/\.sst$/), level: 0, block: 0, is_in_memory: false },
          ...{ value_bytes: 3, origin: { how: 'flush', from_tables: [] } },
        },
      ],
    });
    expect(look(env, 'k', 2).history).toMatchObject({ versions_left_out: 4 });
    expect(look(env, 'nothing').history?.versions).toMatchObject([{ kind: 'range-delete' }]);
    expect(look(env, 'zz').history).toBeUndefined();
    expect(look(env, 'k', ALL, FAMILY_WRITE).history).toBeUndefined();
  });

  it('agrees with what a reader gets, after random writes', async () => {
    const { db, env } = await openForTest({ ...TINY, valueThreshold: 100, l0CompactionTrigger: 2 });
    const random = new Prng(7);
    const keyOf = (): string => `k${random.u32() % 12}`;
    let compared = 0;
    for (let step = 0; step < 600; step++) {
      const [key, other] = [keyOf(), keyOf()];
      const what = random.u32() % 12;
      if (what === 0) await db.del(key).catch(unlessHidden);
      else if (what === 1 && key < other) await db.deleteRange(key, other).catch(unlessHidden);
      else if (what === 2) await db.put(key, 'late', { expiresAt: env.clock.nowMs() - 5 }).catch(unlessHidden);
      else if (what === 3) await db.put(key, 'managed', { version: 1 + (random.u32() % 700) });
      else if (what === 4 && step % 3 === 0) await db.flush();
      else await db.put(key, 'v'.repeat(random.u32() % 200)).catch(unlessHidden);
      if (step % 40 !== 39) continue;
      for (let i = 0; i < 12; i++) {
        const value = db.get(`k${i}`);
        const { history, files } = look(env, `k${i}`);
        expect(files).toEqual([]);
        expect([step, i, history?.reader_sees ?? 'nothing']).toEqual([
          step,
          i,
          value === undefined ? 'nothing' : 'value',
        ]);
        const visible = history?.versions.filter(({ state }) => state === 'visible') ?? [];
        expect(visible.map((one) => one.value_bytes)).toEqual(value === undefined ? [] : [value.length]);
        compared++;
      }
    }
    expect(compared).toBe(180);
  });
});

describe('the history of a key in a corrupt workdir', () => {
  async function twoTables(): Promise<SimEnv> {
    const { db, env } = await openSim({ ...TINY, valueThreshold: 400, autoCompaction: false });
    await db.put('k', 'old');
    await db.flush();
    await db.put('k', 'x'.repeat(500));
    await db.flush();
    await db.close();
    return env;
  }
  const tables = (fs: MemFs): string[] => fs.list(WORKDIR).filter((name) => name.endsWith('.sst'));

  it('lists the versions in intact tables, and is uncertain if the newer table is corrupt', async () => {
    const env = await twoTables();
    const [older = '', newer = ''] = tables(env.fs);
    const lost = env.fs.killClone();
    flip(lost, `${WORKDIR}/${newer}`, 10);
    const inDoubt = look({ fs: lost, clock: env.clock }, 'k');
    expect(inDoubt.files).toEqual([`damage ${newer}`]);
    expect(inDoubt.history).toMatchObject({ reader_sees: 'unknown', versions: [{ file: older }] });
    const aged = env.fs.killClone();
    aged.remove(`${WORKDIR}/${older}`);
    const sure = look({ fs: aged, clock: env.clock }, 'k');
    expect(sure.files).toEqual([`missing ${older}`]);
    expect(sure.history).toMatchObject({ reader_sees: 'value', versions: [{ file: newer }] });
  });

  it('reports a corrupt value', async () => {
    const env = await twoTables();
    const place = look(env, 'k').history?.versions[0]?.value_log;
    flip(env.fs, `${WORKDIR}/${place?.file ?? ''}`, (place?.offset ?? 0) + 100);
    const { history, files } = look(env, 'k');
    expect(files).toEqual([`damage ${place?.file}`]);
    expect(history).toMatchObject({
      reader_sees: 'unknown',
      versions: [{ value_log: { is_sound: false } }, { state: 'shadowed' }],
    });
  });

  it('searches all files when the manifest is gone', async () => {
    const env = await twoTables();
    env.fs.remove(`${WORKDIR}/CURRENT`);
    const { history, files } = look(env, 'k');
    expect(files).toEqual(['damage CURRENT']);
    expect(history?.versions.map(({ value_bytes: bytes }) => bytes)).toEqual([500, 3]);
  });
});
