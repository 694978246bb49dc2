/** The change history syncs off the thread, so other calls arrive while it is being saved. */

import { describe, expect, it } from 'vitest';
import { decodeIndex } from '../../../src/engine/changes/index-file.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import type { PendingSync } from '../../../src/tools/sim/env/mem-operation.js';
import type { SimEnvOptions } from '../../../src/tools/sim/env/sim-env.js';
import { TINY, WORKDIR } from '../db-fixture.js';
import { openWatched, reopened, take, type Watched } from './watch-fixture.js';

const HOUR_MS = 3_600_000;
const CHANGES = `${WORKDIR}/changes`;
const GONE = { code: 'NOKV_HISTORY_GONE' };
const LARGE = 'v'.repeat(20_000);

interface Site extends Watched {
  /** The blocking syncs in the directory of the history. */
  readonly blocked: string[];
  /** Resolves to the next sync of the index, which lasts until the test ends it. */
  holdIndex(): Promise<PendingSync>;
}

async function openSite(options: OpenOptions = TINY, disk = new MemFs(), envOptions?: SimEnvOptions): Promise<Site> {
  const blocked: string[] = [];
  let hold: ((sync: PendingSync) => void) | undefined;
  disk.syncMode = 'manual';
  disk.onHostSync = (path) => {
    if (path.startsWith(CHANGES)) blocked.push(path);
  };
  disk.onPendingSync = (sync) => {
    if (hold === undefined || !sync.path.endsWith('index.json.tmp')) {
      queueMicrotask(() => sync.complete());
      return;
    }
    hold(sync);
    hold = undefined;
  };
  const holdIndex = (): Promise<PendingSync> => new Promise((resolve) => (hold = resolve));
  return { ...(await openWatched(options, disk, envOptions)), blocked, holdIndex };
}

/** Opens what a power loss at this instant would leave, and returns the changes after `token`. */
async function afterPowerLoss({ env }: Watched, token: string, count: number): Promise<string[]> {
  const disk = env.fs.crashClone(LOSE_UNSYNCED);
  disk.syncMode = 'microtask';
  const { db } = await openWatched(TINY, disk);
  await db.put('end', '!');
  await db.flush();
  try {
    return await take(db.watch({ after: token }), count);
  } finally {
    await db.close();
  }
}

const indexOf = ({ env }: Watched) => decodeIndex(env.fs.readFile(`${CHANGES}/index.json`));
const segmentsOf = ({ env }: Watched) => env.fs.list(CHANGES).filter((name) => name.endsWith('.wal'));

async function isPending({ env }: Watched, promise: Promise<unknown>): Promise<boolean> {
  let isSettled = false;
  const note = (): void => void (isSettled = true);
  promise.then(note, note);
  await env.clock.run(0);
  return !isSettled;
}

/** Returns a site whose oldest segment has a large value and is being trimmed. Its watcher is idle. */
async function trimming() {
  const site = await openSite();
  const { db, env } = site;
  const watch = db.watch();
  const token = watch.token as string;
  await db.put('large', LARGE);
  await take(watch, 1);
  await db.flush();
  const [segment] = segmentsOf(site);
  const { minValueLog } = db.parts.core.history;
  site.blocked.length = 0;
  const holding = site.holdIndex();
  env.clock.advance(2 * HOUR_MS);
  return { site, watch, token, segment, minValueLog, sync: await holding };
}

async function tablesOf({ env }: Watched): Promise<string[]> {
  const writer = new TableWriter(env, '/tables');
  writer.put('ingested', '1');
  return (await writer.finish()).map(({ file }) => file);
}

it.each([true, false])('never blocks in the life of a watched database (hard links: %s)', async (hasHardLinks) => {
  const site = await openSite({ ...TINY, changeHistoryMs: HOUR_MS }, new MemFs({ hasHardLinks }));
  const { db, env } = site;
  const [watch, decoded] = [db.watch(), db.watch({ valueEncoding: 'utf8' } as object)];
  await db.put('a', '1');
  await db.flush();
  await db.ingest(await tablesOf(site));
  await db.flush();
  expect(await take(watch, 2)).toEqual(['a=1', 'ingested=1']);
  await decoded.return();
  await env.clock.run(2 * HOUR_MS);
  await db.close();
  const next = await openSite(TINY, env.fs, { clock: env.clock });
  await env.clock.run(2 * HOUR_MS);
  await next.db.put('b', '2');
  await next.db.flush();
  await next.db.close();
  expect(env.fs.list(CHANGES)).toEqual(['retention.json']);
  expect([...site.blocked, ...next.blocked]).toEqual([]);
});

describe('the start of a watch', () => {
  it('delivers no change before its token would survive a power loss', async () => {
    const site = await openSite();
    const holding = site.holdIndex();
    const first = site.db.watch().next();
    await site.db.put('a', '1', { durability: 'disk' });
    const sync = await holding;
    expect(await isPending(site, first)).toBe(true);
    sync.complete();
    const token = (await first).value?.token as string;
    expect(await afterPowerLoss(site, token, 1)).toEqual(['end=!']);
    await site.db.close();
  });

  it.each(['at once', 'during the save'])(
    'gives a token that survives a power loss when it is read %s',
    async (when) => {
      const site = await openSite();
      const holding = when === 'at once' ? undefined : site.holdIndex();
      const watch = site.db.watch();
      const sync = holding && (await holding);
      expect(await afterPowerLoss(site, watch.token as string, 1)).toEqual(['end=!']);
      sync?.complete();
      await site.db.close();
    },
  );

  it('discards the history if the sync that the token has overtaken fails', async () => {
    const site = await openSite();
    const holding = site.holdIndex();
    const watch = site.db.watch();
    const sync = await holding;
    expect(watch.token).toBeDefined();
    sync.fail('EIO');
    await site.env.clock.run(0);
    expect(site.env.fs.list(CHANGES)).toEqual(['retention.json']);
    await site.db.close();
  });

  it('can be aborted during the save', async () => {
    const site = await openSite();
    const [holding, abort] = [site.holdIndex(), new AbortController()];
    const first = site.db.watch({ signal: abort.signal }).next();
    const sync = await holding;
    abort.abort(new Error('enough'));
    await expect(first).rejects.toThrow('enough');
    sync.complete();
    await site.db.close();
  });

  it('delivers changes although its save has failed, and saves again at the next flush', async () => {
    const site = await openSite();
    const holding = site.holdIndex();
    const watch = site.db.watch();
    (await holding).fail('EIO');
    await site.db.put('a', '1');
    expect(await take(watch, 1)).toEqual(['a=1']);
    await site.db.flush();
    expect(indexOf(site)).toMatchObject({ isWatched: true, logs: [{}] });
    await site.db.close();
  });

  it('needs its own save after an index that records no active watch', async () => {
    const site = await openSite();
    const first = site.db.watch();
    await site.db.put('a', '1');
    await take(first, 1);
    await first.return();
    const holding = site.holdIndex();
    const flushing = site.db.flush();
    const sync = await holding;
    const next = site.db.watch().next();
    await site.db.put('b', '2');
    expect(await isPending(site, next)).toBe(true);
    sync.complete();
    await next;
    expect(indexOf(site)?.isWatched).toBe(true);
    await flushing;
    await site.db.close();
  });
});

describe('during the save of a trim', () => {
  it('the dropped segment and its values stay', async () => {
    const { site, token, segment, minValueLog, sync } = await trimming();
    const { history } = site.db.parts.core;
    expect(minValueLog).toBeLessThan(Infinity);
    expect([history.bytes, history.minValueLog, segmentsOf(site)]).toEqual([0, minValueLog, [segment]]);
    expect(await afterPowerLoss(site, token, 1)).toEqual([`large=${LARGE}`]);
    sync.complete();
    await site.env.clock.run(0);
    expect([history.minValueLog, segmentsOf(site), site.blocked]).toEqual([Infinity, [], []]);
    await site.db.close();
  });

  it.each(['', 'EIO', 'ENOSPC'])(
    'a flush and an ingest wait, and are retained afterwards (error: %s)',
    async (errno) => {
      const { site, watch, sync } = await trimming();
      const token = watch.token as string;
      await site.db.put('a', '1');
      const calls = Promise.all([site.db.flush(), site.db.ingest(await tablesOf(site))]);
      expect(await isPending(site, calls)).toBe(true);
      if (errno === '') sync.complete();
      else sync.fail(errno);
      await calls;
      expect(await afterPowerLoss(site, token, 3)).toEqual(['a=1', 'ingested=1', 'end=!']);
      expect(site.blocked).toEqual([]);
      await site.db.close();
    },
  );

  it('a discard waits, so that the older save cannot bring the index back', async () => {
    const { site, watch, sync } = await trimming();
    const token = watch.token as string;
    await site.db.put('a', '1');
    site.env.fs.injectFault({ op: 'link', errno: 'ENOSPC' });
    const flushing = site.db.flush();
    expect(await isPending(site, flushing)).toBe(true);
    sync.complete();
    await flushing;
    expect(site.env.fs.list(CHANGES)).toEqual(['retention.json']);
    await expect(afterPowerLoss(site, token, 1)).rejects.toMatchObject(GONE);
    await site.db.close();
  });

  it.each(['succeeds', 'fails'])('close waits, and the watch resumes if the save %s', async (outcome) => {
    const { site, watch, sync } = await trimming();
    const token = watch.token as string;
    const closing = site.db.close();
    expect(await isPending(site, closing)).toBe(true);
    if (outcome === 'fails') sync.fail('EIO');
    else sync.complete();
    await closing;
    const { db } = await reopened(site);
    await db.put('a', '1');
    expect(await take(db.watch({ after: token }), 1)).toEqual(['a=1']);
    expect(site.blocked).toEqual([]);
    await db.close();
  });
});
