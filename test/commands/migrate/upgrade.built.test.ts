/** `nokv upgrade` on a golden workdir of format 3. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { WORKDIR } from '../../engine/db-fixture.js';
import { suiteDirectory } from '../../env/temp-directory.js';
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
