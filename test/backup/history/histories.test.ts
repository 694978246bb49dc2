/** Tables of histories, and the values that the rules of history return for them. */

import { describe, expect, it } from 'vitest';
import { decodeForkPoint, encodeForkPoint } from '../../../src/backup/history/fork-point.js';
import { logEndOf } from '../../../src/backup/history/latest.js';
import { lackedChains } from '../../../src/backup/history/omitted-changes.js';
import { rivalsOf } from '../../../src/backup/history/rivals.js';
import { encodeChain, openChains } from '../../../src/backup/log/chain.js';
import { readInventory } from '../../../src/backup/log/inventory.js';
import { chainName, counterOf } from '../../../src/backup/log/layout.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { createFile } from '../../support/files.js';
import { DAY_MS, Site, TARGET } from './site-fixture.js';

const NOTE = '/db/changes/origin.json';

/** Returns the rivals of the end of the log without any choice, by the counter of a chain or a backup's id. */
async function rivalsIn(site: Site): Promise<string[]> {
  const inventory = await readInventory(await openTarget(site.nextProcess(), TARGET), undefined);
  const state = await logEndOf(inventory, undefined);
  if (state === undefined) throw new Error('the log has no end');
  const rivals = await rivalsOf(inventory, undefined, state);
  return rivals.map(({ chain, backup }) =>
    chain === undefined ? `backup ${backup.id}` : `log ${counterOf(chain.id)}`,
  );
}

/** Writes a row after the change history has lapsed, so that the next follower begins a chain. */
async function makeGap(site: Site): Promise<void> {
  site.env.clock.jumpWall(30 * DAY_MS);
  const { db, put, close } = await site.open('/db');
  await put('unlogged');
  await db.flush();
  await close();
}

/** Logs 'a', and then 'b' with a full backup. Restores the time between them into /copy. */
async function forkBeforeBackup(site: Site): Promise<void> {
  const timeMs = await site.run('/db', 'a');
  const { db, put, follow, close } = await site.open('/db');
  await follow();
  await put('b', 'b', 'b');
  await db.backup(TARGET);
  await close();
  await site.restore({ at: timeMs }, '/copy');
}

describe('the rivals of the latest state', () => {
  const HISTORIES: [string, (site: Site) => Promise<unknown>, string[]][] = [
    ['one log', (site) => site.run('/db', 'a'), []],
    [
      'a gap',
      async (site) => {
        await site.run('/db', 'a');
        await makeGap(site);
        await site.run('/db', 'b');
      },
      [],
    ],
    [
      'a log that a release up to 0.8.0 has begun for the same database',
      async (site) => {
        await site.run('/db', 'a');
        const note = site.env.fs.readFile(NOTE);
        await makeGap(site);
        await site.run('/db', 'b');
        // That release leaves the note as it is, and records no origin.
        site.env.fs.remove(NOTE);
        createFile(site.env.fs, NOTE, note);
        const store = await openTarget(site.env, TARGET);
        for (const { id, source } of (await openChains(store)).chains.slice(1)) {
          await store.put(chainName(id), encodeChain(source));
        }
        await makeGap(site);
        await site.run('/db', 'c');
      },
      [],
    ],
    [
      'a fork that is still behind a backup of the original',
      async (site) => {
        await forkBeforeBackup(site);
        await site.run('/copy');
      },
      ['log 1'],
    ],
    [
      'a fork that has overtaken a backup whose log a later follower has continued',
      async (site) => {
        await forkBeforeBackup(site);
        await site.run('/db');
        await site.run('/copy', 'x', 'x', 'x', 'x');
      },
      ['log 1'],
    ],
    [
      'a start on an empty volume',
      async (site) => {
        await site.run('/db', 'a');
        await site.run('/empty', 'x');
        await site.run('/db', 'b');
      },
      ['log 2'],
    ],
  ];

  it.each(HISTORIES)('after %s', async (_, play, expected) => {
    const site = new Site();
    await play(site);
    expect(await rivalsIn(site)).toEqual(expected);
  });
});

describe('a database without a note', () => {
  // A restore of two logged changes has the sequence number 3, whatever numbers those changes had in the original.
  it.each([
    ['lacks a log that has used more sequence numbers for its changes', 'default', true],
    ['has a log that has spent those numbers on unlogged writes', SYSTEM_FAMILY, false],
  ] as const)('%s', async (_, columnFamily, isLacked) => {
    const site = new Site();
    const { db, put, follow, close } = await site.open('/db');
    await follow();
    await db.put('first', '1');
    for (const key of ['x', 'y', 'z']) await db.put(key, '1', { columnFamily });
    await put('last');
    await close();
    const { chains } = await openChains(await openTarget(site.env, TARGET));
    const ids = chains.map(({ id }) => id);
    const lacked = await lackedChains(chains, new Set(ids), { forkPoint: undefined, sequence: 3 });
    expect(lacked).toEqual(isLacked ? ids : []);
  });
});

describe('the stored form of a fork point', () => {
  it.each([
    ['following', '{"chain":"c"}'],
    ['following', '{"chain":"c","opened":{"run":"r","sequence":3}}'],
    ['stopped', '{"chain":"c","sequence":0}'],
    ['time', '{"chain":"c","atMs":5}'],
    ['backup', '{"sequence":7,"backup":{"createdMs":5}}'],
    ['backup', '{"chain":"c","sequence":7,"backup":{"createdMs":5,"run":"r"}}'],
  ])('of the kind %s is %s', (kind, json) => {
    const point = decodeForkPoint(JSON.parse(json));
    expect([point?.kind, JSON.stringify(encodeForkPoint(point))]).toEqual([kind, json]);
  });

  it.each(['null', '{}', '{"atMs":5}', '{"chain":1}'])('%s counts as unknown', (json) => {
    expect(decodeForkPoint(JSON.parse(json))).toBeUndefined();
  });
});
