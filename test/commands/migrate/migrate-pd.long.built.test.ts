/** `migrate run --nodes --pd-nodes` ends in a cluster with PD, which the nodes can then run from a topology file. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { nokv } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';

it('a migration onto running nodes adds PD', async () => {
  const base = temporaryDirectory();
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const [first, second, pd] = addresses as [string, string, string];
  const [workdir, other, config] = [join(base, 'store-1'), join(base, 'other'), join(base, 'c.json')];
  const topology = {
    cluster_id: 'shop',
    pd: { addr: pd, work_dir: join(base, 'pd') },
    store_work_dir_template: join(base, 'store-{id}'),
    stores: [first, second].map((addr, i) => ({ store_id: i + 1, addr })),
    regions: [{ id: 1, peers: [{ store_id: 1 }] }],
  };
  writeFileSync(config, JSON.stringify(topology));
  for (const one of [workdir, other]) nokv(['put', 'z', 'old', '--create', '-w', one]);
  const migrate = (from: string, pdNodes: string): string[] => [
    'migrate',
    'run',
    '-w',
    from,
    '--addr',
    first,
    '--nodes',
    second,
    '--pd-nodes',
    pdNodes,
    '--let-everybody-in',
  ];
  expect(nokv(migrate(workdir, pd)).stderr).toContain(`No PD member runs at ${pd}`);

  expect(nokv(['config', 'catalog', '--config', config, '--pd-member', '1']).status).toBe(0);
  await new NokvProcess(['pd', '--config', config]).printed('serves at');
  const joining = ['--workdir', join(base, 'store-2'), '--store=2', '--addr', second, '--join'];
  await new NokvProcess(['serve', ...joining, '--pd', pd]).printed('serves at');
  expect(nokv(migrate(workdir, second)).stderr).toContain('is a store, not a PD member');

  // An id that the operator chose is never replaced, but the one that the suggested `migrate init` draws is.
  expect(nokv(['migrate', 'init', '-w', other, '--cluster-id', 'other']).status).toBe(0);
  expect(nokv(migrate(other, pd)).stderr).toContain('belongs to cluster shop, not to other');
  expect(nokv(['migrate', 'rollback', '-w', other]).status).toBe(0);
  const [, next = ''] = /^Next +nokv (.*)$/m.exec(nokv(['migrate', 'plan', '-w', workdir]).stdout) ?? [];
  expect(nokv(next.split(' ')).stdout).toContain('seeded');

  const running = await new NokvProcess(migrate(workdir, pd)).printed('Ctrl-C');
  expect(running.stdout).toContain(`--addr ${first} --pd ${pd}`);
  expect(nokv(['regions', 'split', 'm', '--cluster', second])).toMatchObject({ status: 0 });
  expect(nokv(['space', '--cluster', second])).toMatchObject({ status: 0 });
  expect(nokv(['migrate', 'init', '-w', other]).status).toBe(0);
  expect(nokv(migrate(other, pd)).stderr).toContain('already serves a cluster with data');
  expect(nokv(['get', 'z', '-w', other]).stdout).toBe('old');

  expect(await running.end('SIGINT'), running.stderr).toBe(0);
  await new NokvProcess(['serve', '--config', config, '--store=1']).printed('serves at');
  expect(nokv(['get', 'z', '--cluster', second]).stdout).toBe('old');
});
