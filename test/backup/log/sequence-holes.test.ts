/**
 * Release 0.7.0 wrote these targets. Each time, it logged the row "a" by `beforeMs`, stopped its follower, ingested two rows, and followed
 * again. It missed the ingest if the pause outlasted changeHistoryMs.
 */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { openDb } from '../../../src/api/open.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { createFile } from '../../files.js';

interface Target {
  beforeMs: number;
  files: Record<string, string>;
}

const TARGETS = JSON.parse(
  readFileSync(new URL('targets-of-0.7.0.json', import.meta.url), 'utf8'),
) as Record<string, Target>;
const HOLE: unknown = expect.stringContaining('skips sequence numbers after');

it.each([
  ['missed ingest', 2, HOLE],
  ['missed ingest at the end', 1, HOLE],
  ['missed ingest before a batch', 6, HOLE],
  ['logged ingest', 7, undefined],
  ['shared database', 7, undefined],
])(
  'restores the log of an earlier release, and warns only of a hole: %s',
  async (name, rows, warning) => {
    const env = createDbEnv(1);
    const { beforeMs, files } = TARGETS[name] as Target;
    for (const [file, content] of Object.entries(files)) {
      env.fs.makeDirectory(env.fs.join('/backups', file, '..'));
      createFile(env.fs, `/backups/${file}`, Buffer.from(content, 'base64'));
    }
    expect(
      (await restoreWith(env, '/backups', '/before', { at: beforeMs })).warning,
    ).toBeUndefined();
    expect((await restoreWith(env, '/backups', '/latest', { at: 'latest' })).warning).toEqual(
      warning,
    );
    await using db = await openDb(env, '/latest', TINY);
    expect(await db.count()).toBe(rows);
    const { isSound, log } = await verifyWith(env, '/backups');
    expect([isSound, log?.warnings?.[0]]).toEqual([true, warning]);
  },
);
