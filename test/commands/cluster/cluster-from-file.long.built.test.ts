/** `nokv cluster up --config` with real processes. The cluster tutorial covers the gateway. */

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { goForm } from '../../cluster/config/go-form.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { nokv, outputOf } from '../support/spawn.js';

it('starts a file of the Go system, restarts it from another directory, and refuses an emptied store', async () => {
  const cwd = temporaryDirectory();
  const ports = await freePorts(4);
  const [file, home] = [join(cwd, 'go.json'), ['--home', join(cwd, 'home')]];
  const more = {
    coordinator: { addr: `127.0.0.1:${ports[3]}` },
    store_work_dir_template: './s{id}',
  };
  writeFileSync(file, JSON.stringify(goForm(ports.slice(0, 3), more)));
  onTestFinished(() => void nokv(['cluster', 'stop', ...home]));
  const up = (from: string) => nokv(['cluster', 'up', '-d', '--config', file, ...home], {}, { cwd: from });
  const cluster = ['--cluster', `127.0.0.1:${ports[0]}`];

  const completed = join(cwd, 'home', 'nokv-completed.json');
  const first = up(cwd);
  expect(outputOf(first)).toContain(completed);
  expect(first.stderr).toMatch(/no cluster page.*"http_addr"/);
  for (const key of ['ada', 'tim']) outputOf(nokv(['put', key, '1', ...cluster]));
  outputOf(nokv(['cluster', 'stop', ...home]));
  outputOf(up(temporaryDirectory()));
  expect(outputOf(nokv(['scan', ...cluster]))).toBe('ada\t1\ntim\t1\n');

  outputOf(nokv(['cluster', 'stop', 'node-2', ...home]));
  rmSync(join(cwd, 's2'), { recursive: true });
  const refusal = up(cwd).stderr;
  expect(refusal).toContain('node-2 has ended: Cannot start: the workdir is empty');
  expect(refusal).toMatch(/"nokv serve --store 2 --host host-2 --config .* --join".*"nokv cluster start /);
  const { stderr } = nokv(['cluster', 'down', '--yes', ...home]);
  expect(stderr).toContain(`are kept: ${join(cwd, 's1')}, ${join(cwd, 's3')}`);
});

it('starts the stores that "cluster down" has kept, together with the PD that it had added', async () => {
  const cwd = temporaryDirectory();
  const ports = await freePorts(1);
  const [file, home] = [join(cwd, 'go.json'), ['--home', join(cwd, 'home')]];
  writeFileSync(file, JSON.stringify(goForm(ports, { store_work_dir_template: join(cwd, 's{id}') })));
  onTestFinished(() => void nokv(['cluster', 'stop', ...home]));
  const up = (): string => outputOf(nokv(['cluster', 'up', '-d', '--config', file, ...home]));
  const cluster = ['--cluster', `127.0.0.1:${ports[0]}`];
  up();
  outputOf(nokv(['put', 'ada', '1', ...cluster]));
  expect(nokv(['cluster', 'down', '--yes', ...home]).stderr).toContain(join(cwd, 'home', 'pd', 'data'));
  up();
  expect(outputOf(nokv(['scan', ...cluster]))).toBe('ada\t1\n');
});

it('does not read the file of NOKV_CONFIG', () => {
  const home = temporaryDirectory();
  writeFileSync(join(home, 'notes'), '');
  const { stderr } = nokv(['cluster', 'up', '--home', home], { NOKV_CONFIG: 'missing.json' });
  expect(stderr).toContain('it holds other files');
});
