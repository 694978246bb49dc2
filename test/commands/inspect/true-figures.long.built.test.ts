/**
 * Compares the sizes and counts that the commands and both pages show with a model of skewed data. Each figure is
 * exact, or is marked as an estimate and stays within the bound that the manual states.
 */

import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { type BrowserOptions, startBrowser } from '../../../src/cli/data-browser/start.js';
import type { ClusterView } from '../../../src/cluster/pd/dashboard/view-types.js';
import Regions from '../../../src/commands/regions.js';
import Stats from '../../../src/commands/stats.js';
import Vlog from '../../../src/commands/vlog/index.js';
import type { SpaceReport } from '../../../src/engine/inspect/space-report.js';
import type { ValueLogReport } from '../../../src/engine/inspect/value-log-report.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { WorkdirStats } from '../../../src/engine/stats.js';
import { VALUE_RECORD_HEADER_BYTES } from '../../../src/engine/vlog/format.js';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { COUNTED_ENTRIES_MAX } from '../../../src/tools/diagnose/inspect/workdir-overview.js';
import type { Largest } from '../../../src/tools/diagnose/largest.js';
import { BrowserClient, queryOf } from '../../cli/data-browser/browser-client.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { seeds } from '../../support/depth.js';
import { freePorts } from '../../support/ports.js';
import { runInProcess } from '../support/in-process.js';
import { nokvData } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { SkewedData, sumOf, type Version } from '../support/skewed-data.js';

const PLACES = ['', 'photos', 'tags'];
const VALUE_THRESHOLD = 2 * KIB;
/** The estimates of a store follow its writes within seconds. */
const SOON = { timeout: 60_000, interval: 500 };

const untilExpired = (data: SkewedData): Promise<void> =>
  expect.poll(() => Date.now(), SOON).toBeGreaterThan(data.lastExpiryMs);

/** Returns the bytes that these versions take in the value log. */
const recordBytesOf = (versions: readonly Version[]): number =>
  versions
    .filter(({ valueBytes }) => valueBytes >= VALUE_THRESHOLD)
    .map(({ key, valueBytes }) => encodeKey(FAMILY_DEFAULT, Buffer.from(key, 'latin1')).length + valueBytes)
    .reduce((sum, bytes) => sum + VALUE_RECORD_HEADER_BYTES + bytes, 0);

const fileBytesIn = (workdir: string, ending = ''): number =>
  readdirSync(workdir, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(ending))
    .map((name) => statSync(join(workdir, name)))
    .reduce((sum, file) => sum + (file.isFile() ? file.size : 0), 0);

/** Checks the data browser's counts, and returns its sizes beside those of the model. */
async function browse(target: object, data: SkewedData) {
  const browser = await startBrowser({ ...target, write: false, port: 0 } as BrowserOptions);
  try {
    const ui = new BrowserClient(browser.link);
    const sizes = await ui.call('sizes', {});
    const { live } = data;
    return await Promise.all(
      PLACES.map(async (name) => {
        const own = live.filter(({ place }) => place === name);
        const size = sizes.find(({ place }) => place?.path.join() === name);
        const count = await ui.call('count', { query: queryOf(name === '' ? [] : [name]) });
        expect([count, size?.rows]).toEqual([{ rows: own.length, isExact: true }, own.length]);
        const stored = sumOf(data.versions.filter(({ place }) => place === name));
        return { shown: size?.rowBytes ?? 0, live: sumOf(own), stored };
      }),
    );
  } finally {
    await browser.stop();
  }
}

function checkLargest(workdir: string, live: readonly Version[]): void {
  const largest = nokvData('largest', '--workdir', workdir) as Largest;
  expect(largest).toMatchObject({ rows: live.length, bytes: sumOf(live) });
  const values = live.map(({ valueBytes }) => valueBytes).sort((a, b) => b - a);
  expect(largest.keys.map(({ value_bytes }) => value_bytes)).toEqual(values.slice(0, 10));
  const files = live.filter(({ key }) => key.startsWith('file/'));
  expect(largest.prefixes[0]).toMatchObject({ rows: files.length, bytes: sumOf(files) });
}

/** `space` is exact. `stats` and `vlog` count hidden values as live until a compaction, and say so. */
async function checkSpace(workdir: string, data: SkewedData, isCompacted: boolean): Promise<void> {
  const [live, written] = [recordBytesOf(data.live), recordBytesOf(data.versions)];
  const space = nokvData('space', '--workdir', workdir) as SpaceReport;
  const of = (name: string): number => space.categories.find(({ category }) => category === name)!.bytes;
  const logBytes = fileBytesIn(workdir, '.vlog');
  expect(space.total_bytes).toBe(fileBytesIn(workdir));
  expect(of('live_values')).toBe(live);
  expect(of('value_log_garbage')).toBe(logBytes - live - of('value_log_overhead'));

  const stats = nokvData('stats', '--workdir', workdir) as WorkdirStats;
  const tableBytes = stats.lsm.levels.reduce((sum, level) => sum + level.size_bytes!, 0);
  expect(tableBytes).toBe(fileBytesIn(workdir, '.sst'));
  expect(stats.entries).toBeGreaterThanOrEqual(data.live.length);
  expect(stats.entries).toBeLessThanOrEqual((isCompacted ? data.live : data.versions).length);
  const { buckets } = nokvData('vlog', '--workdir', workdir) as ValueLogReport;
  for (const parts of [[stats.value_log], buckets.flatMap(({ segments }) => segments)]) {
    const sum = (field: 'bytes' | 'live_bytes' | 'garbage_bytes'): number =>
      parts.reduce((total, part) => total + (part[field] ?? 0), 0);
    expect(sum('bytes')).toBe(logBytes);
    expect(sum('live_bytes')).toBeGreaterThanOrEqual(live);
    expect(sum('live_bytes')).toBeLessThanOrEqual(isCompacted ? live : written);
    expect(sum('garbage_bytes') + sum('live_bytes')).toBe(of('value_log_garbage') + live);
  }
  for (const command of [Stats, Vlog]) {
    const shown = await runInProcess(command, ['--workdir', workdir], true);
    const piped = await runInProcess(command, ['--workdir', workdir]);
    for (const text of [shown.stdout, piped.stdout]) expect(text).toMatch(/leaves\sout[^]*"nokv\sspace"/);
  }
}

/** Returns the figures of `stats` for the rows outside collections and for the keys of collections. */
async function figuresOf(workdir: string): Promise<string[]> {
  const { stdout } = await runInProcess(Stats, ['--workdir', workdir], true);
  return /^rows +(.*) outside.*\ncollections +(.*) stored/m.exec(stdout.replaceAll(',', ''))!.slice(1);
}

it.each(seeds(1, 5))('the figures of a workdir are true, seed %i', async (seed) => {
  const workdir = join(temporaryDirectory(), 'data');
  const data = new SkewedData(seed);
  for (const step of ['write', 'write', 'compact']) {
    const db = await open(workdir, { memtableBytes: MIB / 2, autoCompaction: false });
    if (step === 'write') await data.write(db, 40);
    else await db.compact();
    await db.close();
    await untilExpired(data);
    const outside = data.live.filter(({ place }) => place === '').length;
    expect(await figuresOf(workdir)).toEqual([String(outside), String(data.live.length - outside)]);
    checkLargest(workdir, data.live);
    await checkSpace(workdir, data, step === 'compact');
    const sizes = await browse({ workdir }, data);
    expect(sizes.map(({ shown }) => shown)).toEqual(sizes.map(({ live }) => live));
  }

  const db = await open(workdir);
  await data.write(db, 10);
  const [value, length] = [new Uint8Array(1), COUNTED_ENTRIES_MAX];
  await data.apply(
    db,
    '',
    Array.from({ length }, (_, i) => ({ type: 'put', key: `x/${i}`, value })),
  );
  await db.close();
  const rows = (await figuresOf(workdir)).reduce((sum, text) => sum + Number(/^about (\d+)$/.exec(text)?.[1]), 0);
  expect(rows).toBeGreaterThan(0.9 * data.live.length);
  expect(rows).toBeLessThan(1.1 * data.versions.length);
});

const CUTS = ['file/', 'file/5', 'user/', 'user/3', 'video/', 'w'];

/** Starts PD and one store, whose regions are cut at CUTS and inside the groups of rows. */
async function startCluster() {
  const base = temporaryDirectory();
  const [config, options] = [join(base, 'topology.json'), join(base, 'options.toml')];
  const [cluster = '', pdAddr, page] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const members = [{ id: 1, addr: pdAddr, http_addr: page, work_dir: join(base, 'pd') }];
  const stores = [{ store_id: 1, addr: cluster, work_dir: join(base, 'store') }];
  const regions = ['', ...CUTS].map((start_key, i) => {
    return { id: i + 1, start_key, end_key: CUTS[i] ?? '', peers: [{ store_id: 1 }] };
  });
  writeFileSync(config, JSON.stringify({ cluster_id: 'skewed', pd: { members }, stores, regions }));
  writeFileSync(options, `memtable_bytes = ${MIB}\n`);
  const start = (...args: string[]): Promise<NokvProcess> =>
    new NokvProcess([...args, '--config', config, '--json']).printed('"ready"');
  const serve = ['serve', '--store-id=1', '--options', options];
  let [, store] = await Promise.all([start('pd', '--id=1', '--init'), start(...serve, '--init')]);
  const restart = async (): Promise<void> => {
    await store.end('SIGKILL');
    store = await start(...serve);
  };
  return { cluster, page, restart };
}

/** Returns the sizes that differ by more than a quarter from the versions that the history window keeps. */
async function wrongSizes(cluster: string, page: string | undefined, data: SkewedData): Promise<string[]> {
  const truths = ['', ...CUTS].map((start, i) =>
    sumOf(data.versions.filter(({ key }) => key >= start && key < (CUTS[i] ?? '\u0100'))),
  );
  const { regions } = nokvData('regions', '--cluster', cluster) as { regions: { bytes: number }[] };
  const total = nokvData('stats', '--cluster', cluster) as { bytes: number; regions: number };
  const view = (await (await fetch(`http://${page}/api/cluster`)).json()) as ClusterView;
  const all = sumOf(data.versions);
  expect([regions.length, total.regions, view.regions.length]).toEqual(Array(3).fill(truths.length));
  const figures: [name: string, shown: number | undefined, truth: number][] = [
    ['stats', total.bytes, all],
    ['the store on the page', view.stores[0]?.bytes, all],
  ];
  for (const [i, truth] of truths.entries()) {
    figures.push([`region ${i + 1}`, regions[i]?.bytes, truth]);
    figures.push([`region ${i + 1} on the page`, view.regions[i]?.[5], truth]);
  }
  return figures
    .filter(([, shown = 0, truth]) => Math.abs(shown - truth) > truth / 4)
    .map(([name, shown, truth]) => `${name} has ${truth} bytes, and shows ${shown}`);
}

it.each(seeds(1, 3))('the figures of a cluster are true, seed %i', async (seed) => {
  const { cluster, page, restart } = await startCluster();
  const data = new SkewedData(seed);
  const db = await connect(cluster);
  onTestFinished(() => db.close());
  await data.write(db, 70);
  await expect.poll(() => wrongSizes(cluster, page, data), SOON).toEqual([]);
  await restart();
  await data.write(db, 70);
  await expect.poll(() => wrongSizes(cluster, page, data), SOON).toEqual([]);

  await untilExpired(data);
  for (const { shown, live, stored } of await browse({ cluster }, data)) {
    const isRead = live < 16 * MIB;
    expect(shown).toBeGreaterThanOrEqual(isRead ? live : 0.75 * live);
    expect(shown).toBeLessThanOrEqual(isRead ? live : 1.25 * stored);
  }
  const shown = async (command: typeof Stats | typeof Regions): Promise<string> =>
    (await runInProcess(command, ['--cluster', cluster], true)).stdout;
  expect(await shown(Stats)).toMatch(/^size +about \d/m);
  expect((await shown(Regions)).match(/ ~[\d.]+ [KM]iB /g)).toHaveLength(CUTS.length + 1);
});
