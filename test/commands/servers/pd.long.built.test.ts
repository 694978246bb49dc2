import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PACKAGE_VERSION } from '../../../src/base/version.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv } from '../support/spawn.js';

const base = suiteDirectory();
const config = join(base, 'raft_config.json');

interface Given {
  readonly timestamp: number;
  readonly count: number;
}

interface Started {
  readonly server: NokvProcess;
  readonly url: string;
}

/** Starts a server, and resolves when it is ready. */
async function start(...args: string[]): Promise<Started> {
  const server = new NokvProcess([...args, '--config', config, '--json']);
  const ready = JSON.parse(await server.line('"ready"')) as { http?: string };
  expect(ready).toMatchObject({ event: 'ready', nokv_version: PACKAGE_VERSION });
  return { server, url: ready.http ?? '' };
}

/** Requests timestamps over HTTP. @throws if the request fails */
async function timestamps(url: string, batch = 1): Promise<Given> {
  const response = await fetch(`${url}/tso?batch=${batch}`);
  if (response.status !== 200) throw new Error(await response.text());
  return (await response.json()) as Given;
}

/** The store starts last. */
const NO_STORES = '--serve-without-reports';

it('three members give timestamps and find a store at any address, while one is stopped or killed', async () => {
  const addresses = (await freePorts(7)).map((port) => `127.0.0.1:${port}`);
  const members = [1, 2, 3].map((id) => ({
    id,
    addr: addresses[id],
    http_addr: addresses[id + 3],
    work_dir: join(base, `pd-${id}`),
  }));
  const stores = [{ store_id: 1, addr: addresses[0], work_dir: join(base, 'store') }];
  writeFileSync(config, JSON.stringify({ cluster_id: 'c-1', pd: { members }, stores }));
  const begin = (id: number): Promise<Started> => start('pd', `--id=${id}`, '--init', NO_STORES);
  const [one, two, three] = await Promise.all([begin(1), begin(2), begin(3)]);
  let last = 0;
  const ask = async ({ url }: Started): Promise<void> => {
    const { timestamp, count } = await timestamps(url, 10);
    expect(timestamp).toBeGreaterThan(last);
    last = timestamp + count - 1;
  };
  for (const member of [one, two, three]) await ask(member);
  expect(await one.server.end('SIGTERM')).toBe(0);
  for (const member of [two, three]) await ask(member);
  const again = await start('pd', '--id=1', NO_STORES);
  await two.server.end('SIGKILL');
  for (const member of [again, three]) await ask(member);
  expect((await fetch(`${three.url}/tso?batch=x`)).status).toBe(400);
  // One of them leads, and the other one queries the leader.
  for (const { url } of [again, three]) {
    expect(await (await fetch(url)).text()).toContain('<title>NoKV</title>');
    const seen = await (await fetch(`${url}/api/cluster`)).json();
    expect(seen).toMatchObject({ clusterId: 'c-1', regions: [] });
  }

  await start('serve', '--store-id=1', '--init');
  const put = ['put', 'a', 'b', '--cluster', addresses[3] ?? ''];
  const { status, stderr } = nokv(put);
  expect([status, stderr]).toEqual([0, '']);
});

it('refuses what it cannot be', () => {
  const refusal = (...args: string[]): string => {
    const { status, stderr } = nokv(['pd', ...args]);
    expect(status).toBe(2);
    return stderr;
  };
  expect(refusal('--config', config, '--id', '7')).toContain('no member 7');
  const workdir = join(base, 'two');
  expect(refusal('--workdir', workdir, '--peer', '2=127.0.0.1:2', '--init')).toContain('or three');
  expect(refusal()).toContain('no workdir');
});
