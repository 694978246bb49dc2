/** A mistake with a key has its own error, changes no file, and never gives plain files. */

import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { parseKeys } from '../../../src/base/crypto/secret-key.js';
import type { SecretKey } from '../../../src/base/encryption-keys/key-types.js';
import { withKeys } from '../../../src/base/encryption-keys/keys.js';
import { openDb } from '../../../src/engine/db.js';
import { changeWorkdirKey } from '../../../src/engine/encryption/key-files.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { checkWalFile } from '../../../src/engine/inspect/wal-report.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { findPlainFile } from '../../../src/tools/sim/world/encryption.js';
import { fingerprint, openOn, WORKDIR } from '../../crash/simulation.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';
import { expectNothingPlain } from '../../support/encryption.js';
import { overwrite } from '../../support/files.js';
import { createDbEnv, filesBelow, flip, text } from '../db-fixture.js';

const [A, B] = ['a1'.repeat(32), 'b2'.repeat(32)];
const [FIRST, SECOND] = ['/db/NOKV-KEY', '/db/NOKV-KEY.copy'];
const ROW = 'a secret row';
const CORRUPT = { code: 'NOKV_CORRUPTION' };

const denied = (reason: string) => ({ code: 'NOKV_DENIED', details: { reason } });

/** Returns the disk of a killed process, with a row in a table and one in a synced WAL. */
async function made(encryptionKey: string | false, seed = 1): Promise<MemFs> {
  const { db, env } = await openOn(new MemFs(), { encryptionKey, compression: 'none', durability: 'os' }, seed);
  await db.put('flushed', ROW);
  await db.flush();
  for (const key of ['logged', 'last']) await db.put(key, ROW);
  await db.sync();
  return env.fs.killClone();
}

async function rowOn(fs: MemFs, options: OpenOptions): Promise<string | undefined> {
  const db = await openDb(createDbEnv(9, fs), WORKDIR, options);
  const row = db.has('flushed') ? text(db.get('logged')) : undefined;
  await db.close();
  return row;
}

const change = (fs: MemFs, from: string, to: string): Promise<string> =>
  changeWorkdirKey(createDbEnv(7, fs), WORKDIR, parseKeys(from, 'from'), parseKeys(to, 'to')[0] as SecretKey);

function replace(fs: MemFs, path: string, bytes: Uint8Array): void {
  fs.remove(path);
  fs.open(path, 'create').close();
  overwrite(fs, path, 0, bytes);
}

describe('the key of a workdir', () => {
  it('hides the rows, which the same search finds in a plain workdir', async () => {
    expect(findPlainFile(await made(false), [ROW])).toBeDefined();
    const fs = await made(A);
    expectNothingPlain(fs, ROW, 'flushed', 'logged');
    expect(await rowOn(fs, { encryptionKey: [B, A] })).toBe(ROW);
  });

  it.each([
    ['key-wrong', A, { encryptionKey: B }],
    ['key-missing', A, {}],
    ['key-missing', A, { encryptionKey: false }],
    ['not-encrypted', false, { encryptionKey: A }],
  ] as const)('is refused as %s, and nothing changes', async (reason, key, options) => {
    const fs = await made(key);
    for (const readOnly of [false, true]) {
      await expect(rowOn(fs, { ...options, readOnly })).rejects.toMatchObject(denied(reason));
    }
    const env = withKeys(createDbEnv(1, fs), options);
    await expect(checkWorkdir(env, WORKDIR)).rejects.toMatchObject(denied(reason));
    expect(fs.operations()).toEqual([]);
  });

  it('appears in no option and no inspection of the database', async () => {
    const { db } = await openOn(new MemFs(), { encryptionKey: A });
    const shown = inspect([db.options, db.parts.env.keys, db.parts.env.encryption], { depth: 9 });
    expect(shown).not.toMatch(/a1a1|161,\s+161/);
  });

  it('must be declined explicitly while its variable is set', async () => {
    const env = { ...createDbEnv(), keyVariables: { encryptionKey: 'NOKV_ENCRYPTION_KEY' } };
    await expect(openDb(env, WORKDIR)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    expect(filesBelow(env.fs, WORKDIR)).toEqual([]);
    const db = await openDb(env, WORKDIR, { encryptionKey: false });
    expect(db.recovery.isNew).toBe(true);
  });

  it('opens a single file through the workdir around it', async () => {
    const fs = await made(A);
    const wal = filesBelow(fs, WORKDIR).find((path) => path.endsWith('.wal')) as string;
    const env = createDbEnv(1, fs);
    expect(() => checkWalFile(env, wal)).toThrow('no key was given');
    const { is_sound, segments } = checkWalFile(withKeys(env, { encryptionKey: A }), wal);
    expect([is_sound, segments[0]?.entries]).toEqual([true, 2]);
  });

  it('keeps the proof of the last sync, which exposes a flipped bit after a reboot', async () => {
    const fs = (await made(A)).crashClone(KEEP_UNSYNCED);
    const wal = filesBelow(fs, WORKDIR).find((path) => path.endsWith('.wal')) as string;
    const { db } = await openOn(fs.clone(), { encryptionKey: A });
    expect(db.recovery.walTornBytes).toBe(0);
    flip(fs, wal, fs.readFile(wal).length - 15);
    await expect(rowOn(fs, { encryptionKey: A })).rejects.toMatchObject(CORRUPT);
  });

  it('is required by the owner of a shared workdir before it applies the settings of a member', async () => {
    const machine = new LocalMachine();
    const { db } = await machine.settled(machine.open({ encryptionKey: A }), 0);
    // Like an older release, the member then does not notice the encryption before it joins.
    for (const path of [FIRST, SECOND]) db.parts.env.fs.remove(path);
    const retention = (): Uint8Array => db.parts.env.fs.readFile('/db/changes/retention.json');
    const before = retention();
    const joining = machine.settled(machine.open({ changeHistoryMs: 5 }), 0);
    await expect(joining).rejects.toMatchObject(denied('key-missing'));
    expect(retention()).toEqual(before);
  });

  it('refuses to ingest a plain file from inside the workdir', async () => {
    const { db, env } = await openOn(new MemFs(), { encryptionKey: A });
    env.fs.open('/db/rows.sst', 'create').close();
    await expect(db.ingest(['/db/rows.sst'])).rejects.toThrow('inside an encrypted workdir');
  });
});

describe('the key files of a workdir', () => {
  const harms = {
    missing: (fs: MemFs, path: string) => Promise.resolve(fs.remove(path)),
    damaged: (fs: MemFs, path: string) => Promise.resolve(flip(fs, path, 90)),
    foreign: async (fs: MemFs, path: string) => replace(fs, path, (await made(A, 2)).readFile(path)),
  };

  describe.each(Object.entries(harms))('that are %s', (_, harm) => {
    it.each([FIRST, SECOND])('are reported and repaired if only %s is', async (path) => {
      const fs = await made(A);
      await harm(fs, path);
      const report = await checkWorkdir(withKeys(createDbEnv(1, fs), { encryptionKey: A }), WORKDIR);
      expect(report).toMatchObject({ is_sound: true, findings: [{ kind: 'key' }] });
      expect(await rowOn(fs, { encryptionKey: A })).toBe(ROW);
      expect(fs.readFile(FIRST)).toEqual(fs.readFile(SECOND));
      expect(await rowOn(fs, { encryptionKey: A })).toBe(ROW);
    });

    it.each([FIRST, SECOND])('lose nothing in a change of the key if only %s is', async (path) => {
      const fs = await made(A);
      await harm(fs, path);
      const disks: MemFs[] = [];
      fs.syncAll();
      fs.onOperation = () => disks.push(fs.killClone(), fs.crashClone(LOSE_UNSYNCED));
      await change(fs, A, B);
      expect(disks.length).toBeGreaterThan(10);
      for (const disk of disks) {
        expect(await rowOn(disk, { encryptionKey: [B, A], readOnly: true })).toBe(ROW);
        await change(disk, A, B);
        await expect(rowOn(disk, { encryptionKey: A })).rejects.toMatchObject(denied('key-wrong'));
      }
    });

    it('are never replaced if both are', async () => {
      const fs = await made(A);
      for (const path of [FIRST, SECOND]) await harm(fs, path);
      const before = fingerprint(fs);
      await expect(rowOn(fs, { encryptionKey: A })).rejects.toMatchObject(CORRUPT);
      await expect(change(fs, A, B)).rejects.toMatchObject(CORRUPT);
      await expect(rowOn(fs, {})).rejects.toThrow(/key/);
      expect(fingerprint(fs)).toBe(before);
    });
  });

  it('change while the database is open, but not twice at once', async () => {
    const { db, env } = await openOn(await made(A), { encryptionKey: A });
    const results = await Promise.allSettled([change(env.fs, A, B), change(env.fs, A, 'c3'.repeat(32))]);
    expect(results).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'NOKV_LOCKED' } }]);
    await db.put('logged', 'later');
    await db.compact();
    await db.close();
    expect(await rowOn(env.fs, { encryptionKey: B })).toBe('later');
  });
});
