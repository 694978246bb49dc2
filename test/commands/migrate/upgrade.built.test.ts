/** `nokv upgrade` on golden workdirs. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { releaseOf } from '../../../scripts/lib/releases.mjs';
import { WORKDIR } from '../../engine/db-fixture.js';
import { readGolden } from '../../engine/golden/released-files.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { nokv, ROOT } from '../support/spawn.js';

const base = suiteDirectory();

it('raises the format, which a command that only reads has kept', () => {
  const golden = readFileSync(join(ROOT, 'test/engine/golden/version-3.json'), 'utf8');
  for (const [path, content] of Object.entries(JSON.parse(golden) as Record<string, string>)) {
    mkdirSync(dirname(join(base, path)), { recursive: true });
    writeFileSync(join(base, path), content, 'base64');
  }
  const place = ['--workdir', join(base, WORKDIR)];
  expect(nokv(['get', 'key-00', ...place]).status).toBe(0);
  expect(JSON.parse(nokv(['upgrade', '--json', ...place]).stdout)).toMatchObject({
    data: { format_before: 3, format: 5 },
  });
  expect(nokv(['upgrade', ...place]).stdout).toBe('the workdir already has the newest format, 5\n');
});

it('raises the cluster version of a killed store, which serve has refused', async () => {
  const [port] = await freePorts(1);
  const { files } = readGolden(releaseOf('0.4'));
  for (const [path, content] of files.filter(([name]) => name.startsWith('/node-1/'))) {
    mkdirSync(dirname(join(base, path)), { recursive: true });
    writeFileSync(join(base, path), content);
  }
  const place = ['--workdir', join(base, 'node-1')];
  const refused = nokv(['serve', ...place, '--store', '1', '--addr', `127.0.0.1:${port}`, '--let-everybody-in']);
  expect(refused.stderr).toMatch(/cluster version 1/);
  expect(refused.stderr).toContain('nokv cluster upgrade');
  expect(nokv(['upgrade', ...place])).toMatchObject({
    status: 0,
    stdout: 'upgraded the workdir from format 4 to 5\nraised the cluster version from 1 to 4\n',
  });
  expect(JSON.parse(nokv(['upgrade', '--json', ...place]).stdout)).toMatchObject({
    data: { format_before: 5, format: 5, cluster_version_before: 4, cluster_version: 4 },
  });
});
