import { cpSync, readdirSync, unlinkSync } from 'node:fs';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { planCollection } from '../../../src/tools/diagnose/inspect/workdir.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const FIXTURE = fileURLToPath(new URL('../../commands/inspect/testdata/workdir', import.meta.url));

/** Copies the checked-in workdir, and returns the names of its files with this ending. */
function copyTo(workdir: string, ending: string): string[] {
  cpSync(FIXTURE, workdir, { recursive: true });
  const names = readdirSync(workdir, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith(ending)).map((name) => name.replaceAll(sep, '/'));
}

it.each(['.vlog', '.sst'])('a planned collection reports a missing %s file', (ending) => {
  const workdir = join(temporaryDirectory(), 'db');
  const [missing = ''] = copyTo(workdir, ending);
  expect(planCollection(workdir, 0.5).findings).toEqual([]);
  unlinkSync(join(workdir, missing));
  const { findings, segments } = planCollection(workdir, 0.5);
  expect(findings).toMatchObject([{ kind: 'missing', file: missing }]);
  expect(segments.length).toBeGreaterThan(0);
});
