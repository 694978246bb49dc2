/** What proves the end of a member or an owner on the real machine. Sockets follow the rules of BSD here. */

import { readdirSync, realpathSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { encodeLockRecord, ownLockRecord } from '../../../src/env/lock/lock-record.js';
import { bindSocket } from '../../../src/env/lock/socket-lock.js';
import { announce, hasOlderMember, livingMembers, sweep } from '../../../src/env/members/presence.js';
import { openTransport } from '../../../src/env/members/transport.js';
import { throughLink } from '../../../src/env/members/workdir-sockets.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { createNodeHost } from '../../../src/env/node-host.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';

vi.mock('../../../src/env/platform/sockets.js', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  IS_REFUSAL_PROOF: false,
}));

const DEAD_NAME = `LOCK.member-${2 ** 30}-00000000`;
const OWN_NAME = `LOCK.member-${process.pid}-00000000`;

function start() {
  const [workdir, host] = [realpathSync(temporaryDirectory()), createNodeHost()];
  const fs = new NodeFs({ host });
  return { workdir, fs, transport: openTransport(workdir, { fs, host, log: SILENT_LOG }) };
}

const addRefusingSocket = (workdir: string, name: string): Promise<void> =>
  throughLink(workdir, async (short) => {
    const server = bindSocket(join(short, 'draft'))!;
    renameSync(join(workdir, 'draft'), join(workdir, name));
    server.close();
  });

it('a member counts as alive while it listens, also under many probes at once', async () => {
  const { workdir, transport } = start();
  writeFileSync(join(workdir, DEAD_NAME), '');
  const presence = await announce(transport);
  await sweep(transport);
  const probes = Array.from({ length: 10 }, () => livingMembers(transport));
  for (const living of await Promise.all(probes)) expect(living).toEqual([`pid ${process.pid}`]);
  await presence.close();
  expect(readdirSync(workdir).filter((name) => name !== '.gitignore')).toEqual([]);
});

it('tells a living member of release 0.10.0 from a newer one by its name alone', async () => {
  const { transport } = start();
  const presence = await announce(transport);
  expect(await hasOlderMember(transport)).toBe(false);
  const older = await transport.publish(OWN_NAME);
  expect(await hasOlderMember(transport)).toBe(true);
  await older.close();
  expect(await hasOlderMember(transport)).toBe(false);
  await presence.close();
});

describe.runIf(hasPosix('Unix sockets'))('a refusal that may stem from a full backlog', () => {
  it('proves the end of a member only if its process has ended', async () => {
    const { workdir, transport } = start();
    for (const name of [OWN_NAME, DEAD_NAME]) await addRefusingSocket(workdir, name);
    expect(await livingMembers(transport)).toEqual([`pid ${process.pid}`]);
    await sweep(transport);
    expect(readdirSync(workdir)).toEqual([OWN_NAME]);
  });

  it('proves the end of an owner only if the lock has no holder', async () => {
    const { workdir, fs, transport } = start();
    await addRefusingSocket(workdir, 'LOCK.owner');
    const lock = fs.lockDirectory(workdir);
    expect(await transport.isOwnerless()).toBe(false);
    lock.release();
    expect(await transport.isOwnerless()).toBe(true);
  });

  it('proves the end of an owner of an earlier boot, although the host name has changed', async () => {
    const { workdir, fs } = start();
    const host = { ...createNodeHost(), bootId: 'second' };
    await addRefusingSocket(workdir, 'LOCK.owner');
    const record = { ...ownLockRecord(host), bootId: 'first', host: 'other.local', pidSpace: '' };
    writeFileSync(join(workdir, 'LOCK'), encodeLockRecord(record));
    expect(await openTransport(workdir, { fs, host, log: SILENT_LOG }).isOwnerless()).toBe(true);
  });
});
