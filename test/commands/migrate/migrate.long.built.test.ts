/** Follows an operator who migrates an application's workdir to a cluster, and back to a standalone database. */

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts, reserveClusterPorts } from '../../support/ports.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { playgroundAt } from '../support/playground.js';
import { outputOf, type Run } from '../support/spawn.js';

spawnOnce('migrate plan', 'migrate verify', 'migrate status', 'migrate report', 'migrate rollback');
spawnOnce('migrate expand', 'migrate remove-peer', 'migrate transfer-leader');

const base = suiteDirectory();
const workdir = join(base, 'it is data');
const home = playgroundAt(join(base, 'cluster'));

/** Runs a command and returns its output. @throws if the command fails */
const done = (...args: string[]): string => outputOf(nokv(args));

interface Data {
  readonly digest: string;
  readonly eligible: boolean;
  readonly stores: { store_id: number; addr: string }[];
  readonly runtime: { leader: boolean; membership: unknown[] };
}

const dataOf = (run: Run): Data => (JSON.parse(run.stdout) as { data: Data }).data;

reserveClusterPorts();

describe('nokv migrate', () => {
  it('migrates a workdir to a cluster of three and back', () => {
    for (const key of ['a', 'b', 'c']) done('put', key, `${key} of old`, '--create', '-w', workdir);
    const plan = dataOf(nokv(['migrate', 'plan', '-w', workdir, '--json']));
    expect(plan).toMatchObject({
      eligible: true,
      next: `nokv migrate init --workdir '${workdir}'`,
    });
    const asOf = ['--as-of', String(Date.now())];
    const digest = (...place: string[]): string =>
      dataOf(nokv(['migrate', 'verify', ...place, ...asOf, '--json'])).digest;
    const before = digest('-w', workdir);

    const ran = nokv(['migrate', 'run', '-w', workdir, '--home', home, '--detach', '--json']);
    expect(ran.status, ran.stderr).toBe(0);
    const { stores } = dataOf(ran);
    expect(stores.map(({ store_id: id }) => id)).toEqual([1, 2, 3]);
    const [first, second] = stores.map(({ addr }) => addr) as [string, string];
    expect(digest('-w', workdir)).toBe(before);
    expect(digest('-w', join(home, 'node-3', 'data'))).toBe(before);

    // The application continues on the cluster.
    done('put', 'b', 'by the cluster', '--cluster', second);
    expect(done('get', 'a', '--cluster', second)).toBe('a of old');
    expect(nokv(['get', 'a', '--durability', 'os', '-w', workdir]).status).not.toBe(0);
    const refused = nokv(['put', 'a', 'x', '-w', workdir]);
    expect(refused.status).toBe(10);
    expect(refused.stderr).toContain(`nokv serve --workdir '${workdir}' --store 1`);

    // A rollback is refused while other stores have replicas.
    const status = dataOf(nokv(['migrate', 'status', '-w', workdir, '--addr', first, '--json']));
    expect(status.runtime.membership).toHaveLength(3);
    done('migrate', 'transfer-leader', '--addr', first, '--store', '3');
    // Store 3 leads, and may hand the leadership only to store 2.
    done('stores', 'drain', '1', '--leaders', '1h', '--cluster', first);
    done('migrate', 'remove-peer', '--addr', first, '--store', '3', '-w', workdir);
    done('stores', 'drain', '1', '--leaders', '0', '--cluster', first);
    done('cluster', 'stop', '--home', home);
    const early = nokv(['migrate', 'rollback', '-w', workdir]);
    expect(early.status).toBe(10);
    expect(early.stderr).toContain('Region 1 has replicas on stores 1, 2');
    done('cluster', 'start', '--home', home);
    // A removed replica misses all later writes.
    done('migrate', 'remove-peer', '--addr', first, '--store', '1');
    done('put', 'c', 'without it', '--cluster', second);
    done('cluster', 'stop', '--home', home);
    const removed = nokv(['migrate', 'rollback', '-w', workdir]);
    expect(removed.status).toBe(10);
    expect(removed.stderr).toContain('in region 1, the store is no member any more');
    done('cluster', 'start', '--home', home);
    done('migrate', 'expand', '--addr', second, '--target', '1');
    done('migrate', 'remove-peer', '--addr', first, '--store', '2', '-w', workdir);
    done('cluster', 'stop', '--home', home);
    done('migrate', 'rollback', '-w', workdir);
    expect(done('get', 'b', '-w', workdir)).toBe('by the cluster');
    expect(done('get', 'c', '-w', workdir)).toBe('without it');
    done('put', 'b', 'embedded again', '-w', workdir);
    expect(done('get', 'b', '-w', workdir)).toBe('embedded again');
  });

  it('leads from each Next line to three stores that serve the rows', async () => {
    const path = join(base, 'followed');
    const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const [first, , third] = addresses as [string, string, string];
    /** Returns the Next lines of a command as arguments, with the placeholders filled in for the new store `store`. */
    const nextOf = (command: string, store = 0): string[][] =>
      [...done('migrate', command, '-w', path).matchAll(/^Next +nokv (.*)$/gm)].map(([, line = '']) =>
        line
          .replace('NEW_DIR', join(base, `followed-${store}`))
          .replace(/STORE_HOST:PORT|(?<=STORE@)HOST:PORT/, addresses[store - 1] ?? '')
          .replace('HOST:PORT', first)
          .replace('STORE', String(store))
          .split(' '),
      );
    const servers: NokvProcess[] = [];
    const follow = async (steps: readonly string[][]): Promise<void> => {
      for (const args of steps) {
        if (args[0] === 'serve') servers.push(await new NokvProcess(args).printed('serves at'));
        else done(...args);
      }
    };
    done('put', 'a', 'old', '--create', '-w', path);
    await follow(nextOf('plan'));
    await follow(nextOf('status'));
    // Scripts fill in this released placeholder.
    expect(done('migrate', 'status', '-w', path)).toContain(' --store STORE@HOST:PORT ');
    expect(nokv(nextOf('status', 2)[0] ?? []).stderr).toContain(
      `--store 2 --addr ${addresses[1]} --join --own-user-only`,
    );
    for (const store of [2, 3]) await follow(nextOf('report', store));
    expect(servers).toHaveLength(3);
    expect(done('get', 'a', '--cluster', third)).toBe('old');

    // A workdir knows its store id.
    await servers[0]?.end('SIGINT');
    await new NokvProcess(['serve', '-w', path, '--addr', first]).printed('store 1 serves at');
    const last = nextOf('status');
    expect(last).toEqual([['regions', '--cluster', first]]);
    await follow(last);
  });

  it('does not begin what it cannot finish', () => {
    const elsewhere = join(base, 'other');
    done('put', 'a', '1', '--create', '-w', elsewhere);
    const run = nokv(['migrate', 'run', '-w', elsewhere, '--nodes', '127.0.0.1:9', '--let-everybody-in']);
    expect(run.status).toBe(2);
    expect(run.stderr).toContain('No node waits at 127.0.0.1:9');
    expect(done('get', 'a', '-w', elsewhere)).toBe('1');
  });

  it('refuses an address that a local cluster would not use', () => {
    const { status, stderr } = nokv(['migrate', 'run', '-w', 'absent', '--addr', '127.0.0.1:1', '--dry-run']);
    expect([status, stderr]).toEqual([2, expect.stringContaining('Cannot use --addr')]);
  });

  it('refuses a region that no client would find', () => {
    const path = join(base, 'other region');
    done('put', 'a', 'b', '--create', '-w', path);
    const run = nokv(['migrate', 'init', '-w', path, '--region', '5']);
    expect(run.stderr).toContain('leave out --region');
    expect(done('get', 'a', '-w', path)).toBe('b');
    expect(dataOf(nokv(['migrate', 'plan', '-w', path, '--json'])).eligible).toBe(true);
  });
});
