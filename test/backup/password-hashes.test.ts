/** The files of a target that hold password hashes are closed to other users, whatever the directory allows. */

import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../src/backup/target/target.js';
import { SYSTEM_FAMILY } from '../../src/base/arguments/families.js';
import { IoError } from '../../src/base/errors.js';
import { CATALOG_KEY } from '../../src/base/rows/catalog-key.js';
import { openBytes } from '../../src/library/embedded/open-bytes.js';
import { connectAndBackUp } from '../../src/tools/cluster-backup/backup-cluster.js';
import { realDisk } from '../env/real-disk.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { SECRET, SecuredWorld } from '../server/access/secured-world.js';
import { hasOptional, hasPosix } from '../support/requires.js';

const SYSTEM = { columnFamily: SYSTEM_FAMILY };
const modeOf = (path: string): number => statSync(path).mode & 0o777;

/** Creates an open workdir, and a target with this mode, under a umask that restricts nothing but writes of others. */
async function openWorkdir(targetMode: number) {
  const umask = process.umask(0o002);
  onTestFinished(() => void process.umask(umask));
  const root = temporaryDirectory();
  const [workdir, target] = [join(root, 'db'), join(root, 'target')];
  for (const path of [workdir, target]) mkdirSync(path);
  chmodSync(target, targetMode);
  const db = await openBytes(realDisk(), workdir, {});
  onTestFinished(() => db.close());
  return { db, root, target };
}

function filesIn(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
}

describe.runIf(hasPosix()).each([
  ['755', 0o600],
  ['2755', 0o660],
  ['775', 0o660],
  ['750', 0o660],
])('a target with the mode %s', (octal, expected) => {
  const targetMode = parseInt(octal, 8);

  it('closes the full backup of a workdir that has users, and the files that it shares with earlier ones', async () => {
    const { db, target } = await openWorkdir(targetMode);
    await db.put('a', '1');
    await db.backup(target);
    const earlier = filesIn(target);
    expect(modeOf(join(target, '000001.backup'))).toBe(0o664);
    await db.put(CATALOG_KEY, 'hashes', SYSTEM);
    await db.backup(target);
    const added = filesIn(target).filter((path) => !earlier.includes(path));
    expect(new Set(added.map((path) => modeOf(path) & ~expected))).toEqual(new Set([0]));
    expect(modeOf(join(target, '000002.backup'))).toBe(expected);
    expect(modeOf(join(target, 'files')) & 0o007).toBe(0);
  });

  it('closes the chunk that logs the first user', async () => {
    const { db, target } = await openWorkdir(targetMode);
    const follower = await db.followBackup(target);
    await follower.checkpoint();
    await db.put(CATALOG_KEY, 'hashes', SYSTEM);
    await follower.stop();
    const chunks = filesIn(target).filter((path) => readFileSync(path).includes(btoa('hashes')));
    expect(chunks.map(modeOf)).toEqual([expected]);
  });
});

describe.runIf(hasOptional('root', process.getuid?.() === 0))('root, in a target of another group', () => {
  const [APP, GROUP] = [1234, 2345];

  it.each([
    ['no folder', undefined, 0o002, 0o660, 0o750],
    ['no folder', undefined, 0o022, 0o640, 0o750],
    ['no folder', undefined, 0o077, 0o600, 0o700],
    ['an open folder of root', [0, 0, 0o755], 0o022, 0o640, 0o750],
    ['a closed folder of root', [0, 0, 0o700], 0o022, 0o640, 0o700],
    ['a folder of a member', [APP, GROUP, 0o755], 0o022, 0o640, 0o750],
  ] as const)('keeps the access of that group, given %s (case %#)', async (_, folder, umask, ofRecord, ofFolder) => {
    const { db, target } = await openWorkdir(0o775);
    const files = join(target, 'files');
    chownSync(target, 0, GROUP);
    await db.put(CATALOG_KEY, 'hashes', SYSTEM);
    await db.flush();
    if (folder !== undefined) {
      await db.backup(target);
      for (const path of filesIn(files)) rmSync(path);
      chownSync(files, folder[0], folder[1]);
      chmodSync(files, folder[2]);
    }
    process.umask(umask);
    await db.backup(target);
    const record = join(target, folder === undefined ? '000001.backup' : '000002.backup');
    expect([modeOf(record), modeOf(files)]).toEqual([ofRecord, ofFolder]);
    expect([statSync(record).gid, statSync(files).gid]).toEqual([GROUP, GROUP]);
    const isReadByGroup = (path: string): boolean =>
      (modeOf(path) & (statSync(path).gid === GROUP ? 0o040 : 0o004)) > 0;
    expect(new Set(filesIn(files).map(isReadByGroup))).toEqual(new Set([umask !== 0o077]));
  });
});

it('closes the record of a cluster only if it has users', async () => {
  const world = await new SecuredWorld({ seed: 1, stores: [1] }).start();
  const env = world.clientEnv();
  env.fs.accessOf = (path) => (path === '/backups' ? { mode: 0o755, uid: 7, gid: 7 } : undefined);
  const open = vi.spyOn(env.fs, 'open');
  const store = await world.settled(openTarget(env, '/backups'));
  const cluster = { addresses: world.addresses, credentials: { secret: SECRET } };
  await world.settled(connectAndBackUp(env, cluster, store, {}));
  await world.addAccounts({ app: { write: ['a/'] } });
  await world.settled(connectAndBackUp(env, cluster, store, {}));
  const limits = (open.mock.calls as unknown[][]).filter(([path]) => String(path).endsWith('.backup.tmp'));
  expect(limits.map(([, , limit]) => limit)).toEqual([undefined, { mode: 0o700, uid: 7, gid: 7 }]);
});

it.runIf(hasPosix())('tells a reader without access why, and restores no older backup instead', async () => {
  const { db, root, target } = await openWorkdir(0o755);
  await db.backup(target);
  await db.put(CATALOG_KEY, 'hashes', SYSTEM);
  await db.backup(target);
  const env = realDisk();
  const readFile = env.fs.readFile.bind(env.fs);
  vi.spyOn(env.fs, 'readFile').mockImplementation((path) => {
    if (existsSync(path) && (modeOf(path) & 0o004) === 0) throw new IoError({ op: 'open', path, errno: 'EACCES' });
    return readFile(path);
  });
  await expect(restoreWith(env, target, join(root, 'restored'))).rejects.toMatchObject({
    code: 'NOKV_IO',
    hint: expect.stringContaining('password hashes') as string,
  });
});
