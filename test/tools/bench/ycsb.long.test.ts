import { exec } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, describe, expect, it } from 'vitest';
import type { NokvError } from '../../../src/base/errors.js';
import { ProcessMeter } from '../../../src/env/process-meter.js';
import { open } from '../../../src/index.js';
import type { BenchEngine } from '../../../src/tools/bench/engine.js';
import { checkInstalled, type EngineName } from '../../../src/tools/bench/engines.js';
import { ClassicLevelEngine } from '../../../src/tools/bench/engines/classic-level.js';
import { LmdbEngine } from '../../../src/tools/bench/engines/lmdb.js';
import { loadModule, runsHere } from '../../../src/tools/bench/engines/load-module.js';
import { NokvEngine } from '../../../src/tools/bench/engines/nokv.js';
import { RocksDbJsEngine } from '../../../src/tools/bench/engines/rocksdb-js.js';
import { SILENT_PROGRESS } from '../../../src/tools/bench/machine.js';
import { runEngine } from '../../../src/tools/bench/runner.js';
import { parseWorkloads } from '../../../src/tools/bench/workloads.js';
import { type YcsbRun, besideWorkdir, runHere, runYcsb } from '../../../src/tools/bench/ycsb.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { IS_FULL } from '../../support/depth.js';
import { row, settings } from './fixtures.js';

const never = new AbortController().signal;
let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

describe('runYcsb', () => {
  const request = (): Parameters<typeof runYcsb>[0] => ({
    settings: settings({ workloads: parseWorkloads('A') }),
    engines: ['nokv', 'lmdb', 'null'],
    rounds: 2,
    workdir: join(directory, 'db'),
    moduleDirectory: directory,
  });

  it('alternates the engines, and runs rivals in a directory beside the workdir', async () => {
    const runs: YcsbRun[] = [];
    const rows = await runYcsb(request(), async (run) => {
      runs.push(run);
      return [row({ engine: run.engine, round: run.round })];
    });
    expect(rows.map((found) => `${found.engine} ${found.round}`)).toEqual([
      'nokv 1',
      'lmdb 1',
      'null 1',
      'nokv 2',
      'lmdb 2',
      'null 2',
    ]);
    const workdir = join(directory, 'db');
    expect(runs[0]?.directory).toBe(workdir);
    expect(runs[1]?.directory).toBe(`${workdir}.rivals/lmdb`);
  });

  it('removes what rivals wrote, after a failure too', async () => {
    const run = runYcsb({ ...request(), engines: ['lmdb'] }, async (one) => {
      await runHere(one, SILENT_PROGRESS, never);
      throw new Error('stop');
    });
    await expect(run).rejects.toThrow('stop');
    expect(readdirSync(directory)).toEqual([]);
  });

  it('the null engine runs end to end in this process', async () => {
    const rows = await runYcsb({ ...request(), engines: ['null'] }, (run) => runHere(run, SILENT_PROGRESS, never));
    expect(rows.map((found) => `${found.workload} ${found.round}`)).toEqual(['load 1', 'A 1', 'load 2', 'A 2']);
    expect(rows[1]?.reads).toBe(rows[3]?.reads);
  });

  it('a signal stops the run with its reason', async () => {
    const signal = AbortSignal.abort(new Error('enough'));
    const run = runYcsb({ ...request(), engines: ['null'] }, (one) => runHere(one, SILENT_PROGRESS, signal));
    await expect(run).rejects.toThrow('enough');
  });

  describe('does not take over a foreign directory', () => {
    const runs = (engines: readonly EngineName[], isOverwriting = false): Promise<readonly unknown[]> =>
      runYcsb({ ...request(), engines, isOverwriting }, (one) => runHere(one, SILENT_PROGRESS, never));
    const file = (name: string, text: string): string => {
      const path = join(directory, name);
      mkdirSync(join(path, '..'), { recursive: true });
      writeFileSync(path, text);
      return path;
    };

    it('refuses an open workdir, marked or not, and leaves its data unchanged', async () => {
      const workdir = join(directory, 'db');
      for (const isOverwriting of [false, true]) {
        await runs(['nokv']);
        const db = await open(workdir);
        await db.put('acknowledged', 'yes', { durability: 'disk' });
        await expect(runs(['nokv'], isOverwriting)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
        await db.put('later', 'yes', { durability: 'disk' });
        await db.close();
        const again = await open(workdir, { readOnly: true });
        expect([again.has('acknowledged'), again.has('later')]).toEqual([true, true]);
        await again.close();
      }
    });

    it('also when it is opened between two rounds', async () => {
      const held: { db?: Awaited<ReturnType<typeof open>> } = {};
      const run = runYcsb({ ...request(), engines: ['nokv'] }, async (one) => {
        if (one.round === 2) held.db = await open(one.directory);
        return runHere(one, SILENT_PROGRESS, never);
      });
      await expect(run).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
      await held.db?.put('later', 'yes', { durability: 'disk' });
      await held.db?.close();
      const again = await open(join(directory, 'db'), { readOnly: true });
      expect(again.has('later')).toBe(true);
      await again.close();
    });

    it('refuses a workdir with other data, and leaves it as it is', async () => {
      const thesis = file('db/thesis.txt', 'precious');
      await expect(runs(['nokv'])).rejects.toMatchObject({ code: 'NOKV_INVALID' });
      expect(readdirSync(join(directory, 'db'))).toEqual(['thesis.txt']);
      expect(readFileSync(thesis, 'utf8')).toBe('precious');
      await runs(['nokv'], true);
      expect(existsSync(thesis)).toBe(false);
    });

    it.each(['db', 'db/stores/1'])('does not overwrite a closed database in %s', async (path) => {
      const db = await open(join(directory, path));
      await db.put('user:1', 'Ada');
      await db.close();
      await expect(runs(['nokv'], true)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
      await using again = await open(join(directory, path), { readOnly: true });
      expect(again.has('user:1')).toBe(true);
    });

    it('does not take a report that is named BENCH.json for its marker', async () => {
      const thesis = file('db/thesis.txt', 'precious');
      file('db/BENCH.json', '{"rows":[]}');
      await expect(runs(['nokv'])).rejects.toMatchObject({ code: 'NOKV_INVALID' });
      expect(existsSync(thesis)).toBe(true);
    });

    it('marks the workdir from the first load on, and the next run reuses it', async () => {
      const marker = join(directory, 'db', 'BENCH.json');
      const run = runYcsb({ ...request(), engines: ['nokv'] }, () => {
        expect(existsSync(marker)).toBe(true);
        return Promise.reject(new Error('stop'));
      });
      await expect(run).rejects.toThrow('stop');
      expect(existsSync(marker)).toBe(true);
      file('db/old.sst', 'of the earlier one');
      await runs(['nokv']);
      expect(existsSync(marker)).toBe(true);
      expect(existsSync(join(directory, 'db', 'old.sst'))).toBe(false);
    });

    it('leaves WORKDIR.rivals alone if no rival runs', async () => {
      const thesis = file('db.rivals/thesis.txt', 'precious');
      const nothing = file('db.rivals/null/void.txt', 'precious');
      await runs(['nokv', 'null']);
      expect([existsSync(thesis), existsSync(nothing)]).toEqual([true, true]);
    });

    it('refuses WORKDIR.rivals with other data before anything is run', async () => {
      const thesis = file('db.rivals/thesis.txt', 'precious');
      await expect(runs(['nokv', 'lmdb'])).rejects.toMatchObject({
        code: 'NOKV_INVALID',
        message: expect.stringContaining('db.rivals') as string,
      });
      expect(existsSync(thesis)).toBe(true);
      expect(existsSync(join(directory, 'db'))).toBe(false);
      await runs(['lmdb'], true);
      expect(existsSync(join(directory, 'db.rivals'))).toBe(false);
    });

    it('reuses WORKDIR.rivals of a killed run, but not of a running one', async () => {
      file('db.rivals/lmdb/data.mdb', 'half');
      file('db.rivals/BENCH.json', '{"madeBy":"nokv bench ycsb"}\n');
      const codes: unknown[] = [];
      await runYcsb({ ...request(), engines: ['lmdb'], rounds: 1 }, async (one) => {
        await runs(['lmdb']).catch((error: unknown) => codes.push((error as NokvError).code));
        return runHere(one, SILENT_PROGRESS, never);
      });
      expect(codes).toEqual(['NOKV_LOCKED']);
      expect(existsSync(join(directory, 'db.rivals'))).toBe(false);
    });
  });

  it('besideWorkdir ignores separators at the end', () => {
    expect(besideWorkdir('/data/db//')).toBe('/data/db.rivals');
  });
});

describe('transactions', () => {
  const meter = new ProcessMeter();

  it.each<[EngineName, () => BenchEngine]>([
    ['nokv', () => new NokvEngine('nokv')],
    ['lmdb', () => new LmdbEngine('/')],
  ])('%s reads and writes a row in one transaction', async (name, make) => {
    const rows = await runEngine(make(), settings({ workloads: parseWorkloads('AF'), transactions: true }), {
      machine: meter,
      progress: SILENT_PROGRESS,
      directory: join(directory, name),
      round: 1,
    });
    const [load, a, f] = rows;
    expect([load?.conflicts, a?.conflicts]).toEqual([null, null]);
    expect(f?.rmw).toBeGreaterThan(100);
    expect(f?.misses).toBe(0);
    expect(f?.retries).toBeGreaterThanOrEqual(f!.conflicts!);
  });
});

describe('rivals', () => {
  const meter = new ProcessMeter();

  const rivals: [EngineName, () => BenchEngine][] = [
    ['classic-level', () => new ClassicLevelEngine(meter, '/')],
    ['lmdb', () => new LmdbEngine('/')],
  ];
  if (IS_FULL || !runsHere('rocksdb-js')) rivals.push(['rocksdb-js', () => new RocksDbJsEngine(meter, directory)]);

  it.each(rivals)('%s runs every operation and loses nothing', async (name, make) => {
    if (!runsHere(name)) {
      await expect(checkInstalled([name], '/')).rejects.toThrow('Node is too old');
      return;
    }
    if (name === 'rocksdb-js') {
      await expect(checkInstalled([name], '/')).rejects.toMatchObject({
        hint: expect.stringContaining('"npm install @harperfast/rocksdb-js"'),
      });
      // The add-on is no devDependency, because an install of nokv from Git would fetch it, and might compile it.
      await promisify(exec)('npm install --prefix . --ignore-scripts --no-audit @harperfast/rocksdb-js@2.15.0', {
        cwd: directory,
      });
    }
    await checkInstalled([name], directory);
    const rows = await runEngine(make(), settings({ workloads: parseWorkloads('AEF') }), {
      machine: meter,
      progress: SILENT_PROGRESS,
      directory: join(directory, name),
      round: 1,
    });
    expect(rows.map((found) => found.workload)).toEqual(['load', 'A', 'F', 'E']);
    expect(rows.every((found) => found.misses === 0)).toBe(true);
    expect(rows[3]?.scanItems).toBeGreaterThan(rows[3]!.scans);
    expect(rows[0]?.diskBytes).toBeGreaterThan(0);
  });

  it('a missing package is named, with status 1', async () => {
    await expect(loadModule('no-such-engine', directory)).rejects.toMatchObject({
      code: 'NOKV_IO',
      message: 'Cannot run engine no-such-engine: the package does not load',
    });
  });
});
