/**
 * An append that is reported as failed may have written its whole record. A power loss must not bring that record back.
 */

import { describe, expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { HardState } from '../../../src/raft/core/index.js';
import { RaftLogStore } from '../../../src/raft/log/raft-log-store.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { readContent } from '../../crash/history.js';
import { openOn, SMALL, WORKDIR } from '../../crash/simulation.js';
import { encrypting, keyIf } from '../../support/encryption.js';
import { createDbEnv } from '../db-fixture.js';

const WRITTEN_AND_FAILED = { op: 'write', errno: 'ENOSPC', applied: true } as const;

/** Returns the disk after a power loss that keeps every unsynced write, but no unsynced truncation. */
function withoutTruncation(fs: MemFs): MemFs {
  return fs.crashClone({
    choose: ({ kind, count, sizes = [], stamps = [] }) => {
      if (kind === 'size') return sizes.indexOf(Math.max(...sizes));
      const isTruncated = kind === 'sector' && stamps.length > 2;
      return count - (isTruncated ? 2 : 1);
    },
  });
}

describe.each([false, true])('a power loss after a failed append, encrypted %s', (isEncrypted) => {
  const options = { ...SMALL, ...keyIf(isEncrypted) };
  const logEnv = (env: Env): Env => (isEncrypted ? encrypting(env, WORKDIR) : env);

  async function keysOn(fs: MemFs): Promise<string[]> {
    const { db } = await openOn(fs, options);
    const keys = [...readContent(db).keys()];
    await db.close();
    return keys;
  }

  it('does not revive the edit of a flush, whose table is deleted', async () => {
    const { db, env } = await openOn(new MemFs(), options);
    await db.put('a', '1', { durability: 'disk' });
    env.fs.injectFault({ ...WRITTEN_AND_FAILED, path: 'MANIFEST', nth: 2 });
    await expect(db.flush()).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    await db.parts.tree.remover.drained();
    expect(env.fs.list(WORKDIR).filter((name) => name.endsWith('.sst'))).toEqual([]);
    expect(await keysOn(withoutTruncation(env.fs))).toEqual(['a']);
  });

  it('does not revive a write whose outcome was reported as none', async () => {
    const { db, env } = await openOn(new MemFs(), options);
    await db.put('a', '1', { durability: 'disk' });
    env.fs.injectFault({ ...WRITTEN_AND_FAILED, path: '.wal' });
    await expect(db.put('x', '2')).rejects.toMatchObject({ outcome: 'none' });
    expect(await keysOn(withoutTruncation(env.fs))).toEqual(['a']);
  });

  it('does not revive a record of the Raft log after its next sync', async () => {
    const env = createDbEnv();
    env.fs.makeDirectory(WORKDIR);
    env.fs.syncAll();
    const log = await RaftLogStore.open(logEnv(env), WORKDIR, undefined);
    log.append(7, [], new HardState(3, 1, 0));
    env.fs.injectFault({ ...WRITTEN_AND_FAILED, path: '.rlog' });
    expect(() => log.write()).toThrow(expect.objectContaining({ outcome: 'none' }));
    await log.sync();
    const rebooted = createDbEnv(2, withoutTruncation(env.fs));
    expect((await RaftLogStore.open(logEnv(rebooted), WORKDIR, undefined)).knows(7)).toBe(false);
  });
});
