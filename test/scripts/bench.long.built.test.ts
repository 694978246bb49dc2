/** Runs the benchmarks of the engine at a tiny size and without Go, to see that they print their tables. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../env/temp-directory.js';
import { IS_FULL } from '../support/depth.js';
import { findProgram, hasLinux, hasProgram } from '../support/requires.js';
import { DRIVER_TIMEOUT, runProgram } from './run-driver.js';

type Rows = Record<string, Record<string, number | null>>;

/** Returns the rows of each table. Every figure must be a number. */
async function tablesOf(line: string, ...more: string[]): Promise<Rows[]> {
  const [name, ...flags] = `${line} --rounds 1 --json`.split(' ');
  const lines = (await runProgram(`scripts/bench/${name}.mjs`, ...flags, ...more)).trim();
  const tables = lines.split('\n').map((text) => (JSON.parse(text) as { rows: Rows }).rows);
  for (const row of tables.flatMap((rows) => Object.values(rows))) expect(Object.values(row)).not.toContain(null);
  return tables;
}

describe.runIf(IS_FULL)('the benchmarks', DRIVER_TIMEOUT, () => {
  it('bench:rivals measures one thread and a reader', async () => {
    const size = '--records 400 --operations 400';
    const [rows] = await tablesOf(`rivals --without-go --only large --reads borrowed --readers 1 ${size}`);
    const row = { 'C, 4 KiB': expect.any(Number) };
    expect(rows).toEqual({ NoKV: row, 'NoKV, --readers 1': row });
  });

  it('bench:rivals compares owned reads with the engines for Node', async () => {
    const size = '--records 400 --operations 400';
    const [rows = {}] = await tablesOf(`rivals --without-go --only large --reads owned ${size}`);
    expect(Object.keys(rows)).toEqual(['NoKV', 'lmdb', 'classic-level', 'NoKV / best Node']);
  });

  it('bench:busy-scans measures scans with and without updates', async () => {
    const [rows] = await tablesOf('busy-scans --records 200 --operations 200');
    expect(rows?.['idle']).toMatchObject({ 'thousand updates/s': 0, 'idle / this': 1 });
    expect(rows?.['with updates']?.['thousand updates/s']).toBeGreaterThan(0);
  });

  it.runIf(hasLinux() && hasProgram('chromium'))(
    'bench:ui draws pages, searches all rows, and steps through the tree',
    async () => {
      const [rows] = await tablesOf('ui --rows 3000 --tables 1', '--chromium', findProgram('chromium')!);
      expect(rows?.['3,000 rows']?.['next page, ms']).toBeGreaterThan(0);
      expect(Object.values(rows ?? {})[1]?.['step, ms']).toBeGreaterThan(0);
    },
  );

  it('bench:async-scans compares both loops for each kind of value', async () => {
    const [rows = {}] = await tablesOf('async-scans --pages 200');
    expect(Object.keys(rows)).toHaveLength(4);
    for (const row of Object.values(rows)) expect(row['ratio']).toBeGreaterThan(0);
  });

  it.runIf(hasLinux())('bench:import compares a cluster with a workdir', async () => {
    const [rows] = await tablesOf('import --mib 1 --order shuffled');
    expect(Object.keys(rows ?? {})).toEqual(['workdir', 'cluster']);
  });

  it('bench:json measures rows and documents of a package list', async () => {
    const file = join(temporaryDirectory(), 'Packages');
    const stanza = (i: number): string => `Package: p${i}\nDescription: größer\n and longer\n\n`;
    writeFileSync(file, Array.from({ length: 50 }, (_, i) => stanza(i)).join(''));
    const tables = await tablesOf('json --without-go', '--file', file);
    const names = ['NoKV', 'classic-level', 'NoKV / best'];
    const decoded = ['NoKV', 'classic-level', 'lmdb', 'NoKV / best'];
    expect(tables.map((rows) => Object.keys(rows))).toEqual([names, decoded, names, decoded]);
  });

  it('bench:app-reads reads and writes the same rows in NoKV and lmdb', async () => {
    const engines = ['--engines', 'NoKV json,NoKV json cached,lmdb json'];
    const [rows = {}] = await tablesOf('app-reads --data orders --cache-mb 1', ...engines);
    const workloads = ['hot', 'uniform', 'page', 'scan', 'put', 'batch'];
    expect(Object.keys(rows['lmdb / NoKV json cached'] ?? {})).toEqual(workloads);
    expect(Object.keys(rows['lmdb / NoKV json'] ?? {})).toEqual(workloads);
  });

  it('bench:app-reads runs only the chosen workloads, reads first', async () => {
    const line = 'app-reads --data orders --cache-mb 1 --engines classic-level --workloads put,scan';
    const [rows = {}] = await tablesOf(line);
    expect(Object.keys(rows['classic-level'] ?? {})).toEqual(['disk MB', 'scan', 'put']);
  });

  it('bench:app-reads --durable measures concurrent writers in place of puts and batches', async () => {
    const engines = ['--engines', 'NoKV defined,lmdb shared'];
    const [rows = {}] = await tablesOf('app-reads --data orders --cache-mb 1 --durable', ...engines);
    const workloads = ['hot', 'uniform', 'page', 'scan', 'put 1', 'put 8', 'put 64'];
    expect(Object.keys(rows['lmdb / NoKV defined'] ?? {})).toEqual(workloads);
  });

  it('bench:indexes measures lookups, pages and both kinds of put', async () => {
    const [rows = {}] = await tablesOf('indexes --rows 200');
    const workloads = ['lookup', 'page', 'put', 'put 64', 'plain put', 'plain put 64'];
    expect(Object.keys(rows['NoKV'] ?? {})).toEqual([
      ...workloads,
      'get and put',
      'modify',
      'tag count',
      'tag page',
      'updated count',
    ]);
  });

  it('bench:indexes --where compares where with an index and with a filter', async () => {
    const [rows = {}] = await tablesOf('indexes --where --rows 200');
    const compared = Object.keys(rows).filter((name) => rows[name]?.['NoKV / reference']);
    expect(compared).toEqual([
      'where, 20 rows',
      'where, 1 row',
      'where on a number, per row',
      'where on text, per row',
    ]);
  });

  it('bench:indexes --lists compares find with page and scan', async () => {
    const [rows = {}] = await tablesOf('indexes --lists --rows 200');
    const compared = Object.keys(rows).filter((name) => rows[name]?.['NoKV / reference']);
    expect(compared).toEqual([
      'find',
      'find by key',
      'late find',
      'find, per row',
      'count, per row',
      'find by key, per row',
    ]);
  });

  it.runIf(hasLinux())('bench:dead-rows reads the same rows in every engine and workload', async () => {
    const tables = await tablesOf('dead-rows --other-rows 100 --operations 200', '--engines', 'NoKV,lmdb sync');
    expect(tables.map((rows) => Object.keys(rows))).toEqual(Array(3).fill(['NoKV', 'lmdb sync']));
  });

  it.runIf(hasLinux() && hasProgram('cc'))('bench:host delays syncs under every load', async () => {
    const tables = await tablesOf('host --engines NoKV,lmdb --percent 10 --sync-ms 20 --hashing');
    const [alone, both] = [['NoKV'], ['NoKV', 'lmdb']];
    expect(tables.map((rows) => Object.keys(rows))).toEqual([both, alone, alone, alone, both, both, both]);
    expect(tables[5]?.['NoKV']?.['slowest request, ms']).toBeGreaterThanOrEqual(20);
    for (const rows of tables) expect(rows['NoKV']?.['peak memory, MiB']).toBeGreaterThan(0);
  });

  it.runIf(hasLinux() && hasProgram('cc'))('bench:host runs backups with a key', async () => {
    const loads = '--loads followed,backed-up --percent 10 --sync-ms 5';
    const tables = await tablesOf(`host --engines NoKV --encrypted ${loads}`);
    expect(tables.map((rows) => rows['NoKV']?.['syncs on the thread'])).toEqual([0, 0]);
  });

  it('bench:encryption compares plain and encrypted databases', async () => {
    const [rows = {}] = await tablesOf('encryption --rows 2000');
    const columns = ['batch', 'scan', 'uniform get', 'cached get', 'put'];
    for (const engine of ['NoKV', 'lmdb']) {
      expect(Object.keys(rows[`${engine}, encrypted / plain`] ?? {})).toEqual(columns);
    }
  });

  it('bench:start-up measures both loaders and the command line', async () => {
    const [rows = {}] = await tablesOf('start-up');
    expect(rows['nokv, import']?.['ratio to lmdb']).toBeGreaterThan(0);
    expect(rows['nokv get']?.['CPU, ms']).toBeGreaterThan(0);
    expect(rows['a joining member']?.['CPU, ms']).toBeGreaterThan(0);
  });

  it('bench:members measures an HTTP server', async () => {
    const [rows = {}] = await tablesOf('members --engines NoKV --workloads http --seconds 1');
    expect(rows['NoKV']?.['http']).toBeGreaterThan(0);
  });
});
