/** Runs `bench ycsb` as a user does, and checks how it handles results, output files and baselines. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { hasFile } from '../../support/requires.js';
import { nokv, type Run } from '../support/spawn.js';

const base = suiteDirectory();

const path = (name: string): string => join(base, name);
const bench = (args: readonly string[]): Run => {
  const few = ['--records=100', '--operations=100', '--workdir', path('work')];
  return nokv(['bench', 'ycsb', ...few, ...args], { NOKV_BENCH_ENGINES: 'null' });
};

describe('bench ycsb --csv and --html', () => {
  it.each(['--csv', '--html'])('%s to a bad path ends the command before anything is measured', (flag) => {
    const args = ['--engines=nokv', '--workloads=C', flag];
    const refused = bench([...args, path('nowhere/report')]);
    expect(refused).toMatchObject({ status: 3, stdout: '' });
    expect(bench([...args, base])).toMatchObject({ status: 1, stdout: '' });
    expect(readdirSync(base)).toEqual([]);
  });

  it('write the files, and leave none behind when the run fails', () => {
    const args = ['--workloads=C', '--csv', path('rows.csv'), '--html', path('report.html')];
    expect(bench([...args, '--engines=nobody']).status).toBe(2);
    expect(bench([...args, '--compare', path('none.json')]).status).toBe(3);
    expect(readdirSync(base)).toEqual([]);
    expect(bench(args).status).toBe(0);
    expect(readFileSync(path('rows.csv'), 'utf8').split('\n')).toHaveLength(4);
    expect(readFileSync(path('report.html'), 'utf8')).toContain('<html');
  });

  it.runIf(hasFile('/dev/full'))('print the results although a file cannot be written', () => {
    const text = bench(['--workloads=C', '--csv', '/dev/full', '--html', path('other.html')]);
    expect(text.status).toBe(8);
    expect(text.stdout).toMatch(/^null +C /m);
    expect(text.stderr).toContain('Cannot write /dev/full: no space left [NOKV_NO_SPACE]');
    expect(existsSync(path('other.html'))).toBe(true);
    const json = bench(['--workloads=C', '--csv', '/dev/full', '--json']);
    expect(json.status).toBe(8);
    const { ok, data } = JSON.parse(json.stdout) as { ok: boolean; data: { rows: unknown[] } };
    expect([ok, data.rows.length]).toEqual([false, 2]);
  });
});

describe('bench ycsb --readers', () => {
  it('also reads on other threads, runs every operation once and loses nothing', () => {
    const sizes = ['--records=500', '--operations=3000', '--workloads=ADE', '--scan-length=10'];
    const args = [...sizes, '--engines=nokv,null', '--readers=2', '--json'];
    const run = nokv(['bench', 'ycsb', '--workdir', path('shared'), ...args]);
    const { status, stdout, stderr } = run;
    expect(stderr).toContain('null reads on one thread, and ignores --readers');
    expect(status).toBe(0);
    const { data } = JSON.parse(stdout) as {
      data: { rows: Record<string, number | string>[]; settings: object };
    };
    expect(data.settings).toMatchObject({ readers: 2 });
    const counts = (engine: string): unknown[] =>
      data.rows
        .filter((row) => row['engine'] === engine)
        .map(({ ops, reads, updates, inserts, scans }) => [ops, reads, updates, inserts, scans]);
    expect(counts('nokv')).toHaveLength(4);
    expect(counts('nokv')).toEqual(counts('null'));
  });

  it('is refused if no engine supports reader threads', () => {
    expect(bench(['--readers=2']).status).toBe(2);
  });
});

describe('bench ycsb --compare', () => {
  it('reports which rows and settings differ, and fails if no row is comparable', () => {
    writeFileSync(path('base.json'), bench(['--workloads=AC', '--json']).stdout);
    const some = bench(['--workloads=CB', '--seed=7', '--fail-over=99.99%', '--compare', path('base.json')]);
    expect(some.status).toBe(0);
    expect(some.stderr).toContain(
      'not in the base: null B\nonly in the base: null A\nother settings: seed: 7, in the base 42\n',
    );
    writeFileSync(path('other.json'), '{"rows":[{"engine":"x","workload":"C","ops_per_sec":1}]}');
    const none = bench(['--workloads=C', '--compare', path('other.json')]);
    expect(none.status).toBe(2);
    expect(none.stdout).toMatch(/^null +C /m);
    expect(none.stderr).toContain('Cannot compare: the base has no row of this run [NOKV_INVALID]');
  });
});

describe('bench transfer', () => {
  const transfer = (...args: string[]): Run =>
    nokv(['bench', 'transfer', '--duration=200ms', '--workdir', path('money'), ...args]);

  it('writes the same reports as the other benchmarks', () => {
    const args = ['--json', '--quiet', '--csv', path('money.csv'), '--html', path('money.html')];
    const run = transfer(...args);
    expect(run).toMatchObject({ status: 0, stderr: '' });
    const { data } = JSON.parse(run.stdout) as { data: { rows: object[]; settings: object } };
    expect(data.settings).toMatchObject({ accounts: 1000, clients: 16, duration_ms: 200 });
    expect(data.rows).toEqual([
      expect.objectContaining({ name: 'TRANSFER-0', conflicts: expect.any(Number) as number }),
    ]);
    expect(readFileSync(path('money.csv'), 'utf8')).toContain('TRANSFER-0,nokv,transfer-0,');
    expect(readFileSync(path('money.html'), 'utf8')).toContain('<h1>nokv bench transfer</h1>');
    expect(transfer('--quiet').stdout).toContain('CONFLICTS');
  });

  it('refuses a foreign directory, and --cross on an embedded database', () => {
    expect(transfer('--cross=10').status).toBe(2);
    expect(nokv(['bench', 'transfer', '--workdir', base]).status).toBe(2);
  });
});
