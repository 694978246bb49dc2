/** Members on the real machine: a faked clock, a deleted current directory, and the probe of the lock. */

import { realpathSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { isHolderAlive } from '../../../src/env/members/holder-probe.js';
import { createNodeHost } from '../../../src/env/node-host.js';
import { takeDirectoryLock } from '../../env/fixtures/lock-site.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';
import { MemberProcess } from './member-process.js';

describe('a member', () => {
  it("reads and writes by the machine's clock while Date is faked", async () => {
    const member = new MemberProcess(temporaryDirectory());
    const startMs = Date.now();
    await member.run(`Date.now = () => 9e12, open()`);
    await member.run(`db.put('a', 1, { ttlMs: 3_600_000 })`);
    await member.run(`db.transaction((txn) => txn.put('b', 1, { ttlMs: 3_600_000 }))`);
    for (const key of ['a', 'b']) {
      const expiresAt = await member.run(`db.getEntry('${key}')?.expiresAt`);
      expect(expiresAt).toBeGreaterThanOrEqual(startMs + 3_600_000);
      expect(expiresAt).toBeLessThanOrEqual(Date.now() + 3_600_000);
    }
    await member.run(`Date.now = () => 1e12, db.put('a', 2, { expiresAt: 1e12 + 1000 })`);
    expect(await member.run(`db.has('a')`)).toBe(false);
  });

  it.runIf(hasPosix('deleting the current directory'))(
    'owns and flushes the database after its directory has been deleted, with a preload and source maps',
    async () => {
      const member = new MemberProcess(temporaryDirectory());
      // A call of `process.cwd` would fill its cache, and so hide the deletion from the main thread.
      const directory = JSON.stringify(temporaryDirectory());
      await member.run(`process.setSourceMapsEnabled(true), process.chdir(${directory})`);
      await member.run(`process.env.NODE_OPTIONS = '--require ./agent.cjs --require ./.pnp.cjs'`);
      await member.run(`require('node:fs').rmdirSync(${directory}), open()`);
      await member.run(`db.put('a', 1).then(() => db.flush())`);
      expect([await member.run(`db.get('a')`), member.stderr]).toEqual([1, '']);
    },
  );

  it('sees whether the lock has a holder', async () => {
    const [workdir, host] = [realpathSync(temporaryDirectory()), createNodeHost()];
    const lock = takeDirectoryLock(workdir, host);
    expect(await isHolderAlive(workdir, host)).toBe(true);
    lock.release();
    expect(await isHolderAlive(workdir, host)).toBe(false);
  });
});
