/** Drives PD's cluster page with Playwright, in a Chromium that is installed on the machine. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Browser, chromium, type Page, type Route } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { withCluster } from '../../../scripts/lib/cluster.js';
import { SILENT_LOG } from '../../../src/base/env.js';
import { reportStores } from '../../../src/cluster/pd/cluster-view.js';
import { TrafficHistory } from '../../../src/cluster/pd/dashboard/traffic-history.js';
import type { FindingView, NodesView, TrafficView } from '../../../src/cluster/pd/dashboard/view-types.js';
import { clusterView, MEMBER_ALARMS_VIEW, trafficView } from '../../../src/cluster/pd/dashboard/views.js';
import { PdLink } from '../../../src/cluster/pd/link/pd-link.js';
import type { PdRow } from '../../../src/cluster/pd/pd-rows.js';
import { Registry } from '../../../src/cluster/pd/registry.js';
import type { RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { type MetricsServer, startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { sharedSecretOf } from '../../../src/env/shared-secret.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { gateOf } from '../../../src/server/access/http-gate.js';
import { type PdMember, startPdMember } from '../../../src/server/pd/member.js';
import { pageFiles } from '../../../src/server/pd/page-files.js';
import { PdSite } from '../../../src/server/pd/pd-site.js';
import { memberAlarms } from '../../../src/server/pd/serve-pd.js';
import { applyReport, regionOf, statusOf } from '../../cluster/pd/reports.js';
import { succeeds } from '../../support/outcomes.js';
import { freePort } from '../../support/ports.js';
import { findProgram, has } from '../../support/requires.js';

const REGIONS = 10_000;
const SECRET = 'between us';
const HTML = '<img src=x onerror="document.title=1">';
const executablePath = findProgram('chromium', 'chromium-browser', 'google-chrome', 'chrome');

const DAY_MS = 86_400_000;
const NODE = { id: 1, address: 'a:1', isMember: false, problem: '', version: '0.5.0' } as const;
const NODES: NodesView = {
  nowMs: 10 * DAY_MS,
  windowMs: 60_000,
  lastBackupMs: 9 * DAY_MS,
  logLagMs: 2000,
  members: [{ ...NODE, isMember: true, isLeader: true }],
  stores: [
    {
      ...NODE,
      certificate: { renewMs: 0, expiresMs: 19 * DAY_MS },
      reads: { p50Ms: 0.256, p99Ms: 2048 },
    },
    { id: 2, address: 'b:1', isMember: false, problem: 'no answer' },
  ],
};
const FINDINGS: FindingView[] = [
  {
    id: 'store-down',
    severity: 'warning',
    summary: 'Stores do not answer.',
    evidence: [HTML],
    advice: 'Start them.',
  },
];

/** One region with 113 bytes per second, as the nodes of a new cluster write them. */
const FIRST_MINUTE: TrafficView = {
  spanMs: 60_000,
  from: [10 * DAY_MS],
  starts: [''],
  levels: Buffer.of(41).toString('base64'),
  levelsPerDoubling: 6,
};

let workdir: string;
let page: Page;
let member: PdMember | undefined;
let link: PdLink | undefined;
let http: MetricsServer | undefined;
let browser: Browser | undefined;
let report: () => Promise<unknown>;

const keyOf = (i: number): string => (i === 1 ? `0${HTML}` : `k${String(i).padStart(5, '0')}`);

function regions(): readonly RegionStatus[] {
  return Array.from({ length: REGIONS }, (_, i) => {
    const end = i + 1 === REGIONS ? '' : keyOf(i + 1);
    const traffic = { writes: i, reads: 1, writtenBytes: 10 * i, readBytes: 1 };
    const region = { ...regionOf(i + 1, i === 0 ? '' : keyOf(i), end), traffic };
    const away = { storeId: 3, match: 9, isActive: false };
    return i === 41 ? { ...region, progress: [away] } : region;
  });
}

async function openPage(): Promise<void> {
  workdir = mkdtempSync(join(tmpdir(), 'nokv-page-'));
  const env = createNodeEnv({ log: SILENT_LOG });
  const port = await freePort();
  const secret = sharedSecretOf(SECRET);
  const addresses = new Map([[1, `127.0.0.1:${port}`]]);
  const own = { workdir, clusterId: HTML.replaceAll(' ', '/'), member: 1, addresses, secret };
  const listen = { host: '127.0.0.1', port };
  member = await startPdMember(env, { ...own, listen, isFirstStart: true });
  const identity = () => ({ clusterId: own.clusterId, storeId: 0, secret, tls: undefined });
  const asking = new PdLink(env, { addresses: [...addresses.values()], identity });
  link = asking;
  const alarms = [{ kind: 'disk-slow', regionId: 0, detail: HTML, ageMs: 0 }];
  const status = { ...statusOf(1, regions()), host: HTML, alarms };
  report = () => asking.report(status, 0);
  // Wait until the election has finished.
  while (!(await succeeds(report())));
  const admin = new ClusterAdmin([], { env, sharedSecret: secret });
  member.regions.alarms.raise('duplicate-store', 'at 10.9.9.9');
  const view = async (name: string): Promise<string> => {
    if (name === MEMBER_ALARMS_VIEW) return JSON.stringify(await memberAlarms(admin, addresses));
    if (name === 'nodes') return JSON.stringify(NODES);
    return name === 'findings' ? JSON.stringify(FINDINGS) : asking.view(name);
  };
  const site = new PdSite({ files: pageFiles(), isLocalOnly: false, view });
  http = await startMetricsServer({ stats: () => ({}), site, gate: gateOf(member, secret, 'pd') });
  // Playwright's default flags already turn off Chromium's background networking and component updates.
  const args = ['--disable-gpu', '--disable-quic'];
  browser = await chromium.launch({ executablePath: executablePath as string, args });
  page = await browser.newPage({ httpCredentials: { username: 'me', password: SECRET } });
  await page.goto(http.url);
  await page.locator('#regions tbody tr').first().waitFor();
}

async function closePage(): Promise<void> {
  await browser?.close();
  await http?.close();
  link?.close();
  await member?.close();
  rmSync(workdir, { recursive: true, force: true });
}

async function freshPage(): Promise<Page> {
  const fresh = await (browser as Browser).newPage({ httpCredentials: { username: 'me', password: SECRET } });
  fresh.setDefaultTimeout(0);
  return fresh;
}

const textOf = (selector: string): Promise<string | null> => page.locator(selector).first().textContent();

/** The red, green, blue and alpha of each pixel in the first row of a canvas. */
async function pixelsOf(from: Page, id: string): Promise<number[][]> {
  const canvas = `document.getElementById('${id}')`;
  const bytes = await from.evaluate<number[]>(
    `[...${canvas}.getContext('2d').getImageData(0, 0, ${canvas}.width, 1).data]`,
  );
  return Array.from({ length: bytes.length / 4 }, (_, i) => bytes.slice(4 * i, 4 * i + 4));
}

describe.runIf(has('Chromium', executablePath !== undefined))('the page in a browser', () => {
  beforeAll(openPage);
  afterAll(closePage);

  it('shows what is in keys and names as text', async () => {
    expect(await textOf('#regions tbody tr:nth-child(2) td:nth-child(2)')).toBe(`0${HTML}`);
    expect(await textOf('#stores tbody td:nth-child(3)')).toBe(HTML);
    expect(await page.locator('img').count()).toBe(0);
    expect(await page.title()).toBe('NoKV');
  });

  it('finds and sorts ten thousand regions, by the keyboard alone', async () => {
    const firstCell = '#regions tbody td';
    expect(await textOf('#range')).toBe('1 to 50 of 10,000');
    await page.locator('#regions th:nth-child(7) button').focus();
    await page.keyboard.press('Enter');
    expect(await textOf(firstCell)).toBe('10000');
    await page.keyboard.press('Enter');
    expect(await textOf(firstCell)).toBe('1');
    await page.locator('#find').pressSequentially('k00500x');
    // Region 501 contains this key.
    expect(await textOf(firstCell)).toBe('501');
    expect(await textOf('#range')).toBe('1 to 1 of 1');
  });

  it('has a map of traffic that the keyboard reaches, too', async () => {
    const map = page.locator('#map');
    await expect.poll(async () => Number(await map.getAttribute('height'))).toBeGreaterThan(1);
    // The map has one column for each minute that it has data for, and at least ten.
    const { from } = JSON.parse((await link?.view('writes')) ?? '') as { from: number[] };
    const minutes = ((from.at(-1) ?? 0) - (from[0] ?? 0)) / 60_000 + 1;
    expect(Number(await map.getAttribute('width'))).toBeLessThanOrEqual(Math.max(10, minutes));
    await map.press('ArrowDown');
    await map.press('ArrowDown');
    expect(await textOf('#cell')).toMatch(/B\/s +k\d+ to before k\d+$/);
    await map.press('Enter');
    expect(await page.locator('#find').inputValue()).toMatch(/^k\d+$/);
  });

  it.each(['light', 'dark'] as const)(
    'draws the first minute of an idle cluster as one faint cell, in %s',
    async (colorScheme) => {
      const httpCredentials = { username: 'me', password: SECRET };
      await using fresh = await (browser as Browser).newPage({ httpCredentials, colorScheme });
      await fresh.route('**/api/writtenBytes', (route) => route.fulfill({ json: FIRST_MINUTE }));
      await fresh.goto((http as MetricsServer).url);
      await fresh.locator('#keys li').waitFor();
      const pixels = await pixelsOf(fresh, 'map');
      // Only the last of ten minutes is known, and the others are transparent.
      expect(pixels.map(([, , , alpha]) => alpha)).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 0, 255]);
      const ramp = await pixelsOf(fresh, 'ramp');
      const [cell = 0, least = 0, most = 0] = [pixels.at(-1), ramp[0], ramp.at(-1)].map((pixel) => pixel?.[1]);
      expect((cell - least) / (most - least)).toBeLessThan(0.25);
      expect((await fresh.locator('#map').boundingBox())?.height).toBeLessThan(100);
      expect(await fresh.locator('#empty').innerText()).toMatch(/^The history begins at \d\d:\d\d\./);
    },
  );

  it('lists the region that a search names first', async () => {
    const firstCell = '#regions tbody td';
    await using fresh = await freshPage();
    await fresh.goto((http as MetricsServer).url);
    await fresh.locator(firstCell).first().waitFor();
    for (const [text, id] of [
      ['500', '500'],
      ['k00500', '501'],
    ] as const) {
      await fresh.locator('#find').fill(text);
      expect(await fresh.locator(firstCell).first().textContent()).toBe(id);
    }
  });

  it('keeps the cursor on the map when the history begins again', async () => {
    await using fresh = await freshPage();
    const from = Array.from({ length: 30 }, (_, i) => 10 * DAY_MS + 60_000 * i);
    const long = { ...FIRST_MINUTE, from, starts: ['', 'a', 'b'], levels: Buffer.alloc(90, 41).toString('base64') };
    await fresh.route('**/api/writtenBytes', (route) => route.fulfill({ json: long }));
    await fresh.route('**/api/reads', (route) => route.fulfill({ json: FIRST_MINUTE }));
    await fresh.goto((http as MetricsServer).url);
    await fresh.locator('#map[width="30"]').press('PageDown');
    await fresh.getByLabel('rows read').check();
    await fresh.locator('#map[width="10"]').waitFor();
    expect(await fresh.locator('#cursor').getAttribute('style')).toContain('left: 90%; top: 0%');
  });

  it('marks its figures as old while PD is frozen', async () => {
    await using fresh = await freshPage();
    await fresh.clock.install();
    await fresh.goto((http as MetricsServer).url);
    await fresh.locator('#stores td').first().waitFor();
    const held: Route[] = [];
    let isFrozen = true;
    await fresh.route('**/api/*', (route) => (isFrozen ? void held.push(route) : route.continue()));
    const later = (selector: string) =>
      expect.poll(() => fresh.clock.fastForward(5000).then(() => fresh.locator(selector).count()));
    for (const id of ['tiles', 'stores', 'regions', 'nodes', 'findings', 'map', 'plot']) {
      await later(`.stale #${id}, #${id}.stale`).toBe(1);
    }
    expect(await fresh.locator('#state.lost').innerText()).toMatch(/^PD does not answer\. .* as of \d\d:\d\d:\d\d/);
    isFrozen = false;
    for (const route of held) await route.continue();
    await fresh.locator('#state:not(.lost)').waitFor();
    await fresh.locator('#tiles:not(.stale)').waitFor();
  });

  it('shows no traffic, leaders or running stores without a recent report', async () => {
    const traffic = { writes: 9, reads: 9, writtenBytes: 1e6, readBytes: 9 };
    const before = new Registry([], 0);
    applyReport(before, statusOf(1, [{ ...regionOf(1, '', ''), traffic }]), 0);
    const history = new TrafficHistory({ nextTurn: () => Promise.resolve() });
    for (const nowMs of [0, 60_000]) await history.sample(before.routes, nowMs, 10 * DAY_MS + nowMs);
    const rows: PdRow[] = [];
    await before.persistNext((written) => Promise.resolve(void rows.push(...written)));
    // Store 1 has died, and the second registry is that of a PD that has just restarted.
    for (const registry of [before, new Registry(rows, 59_000)]) {
      const stores = reportStores(registry, new Set(), DAY_MS, 60_000);
      const view = clusterView('c', registry, { stores, operators: [] }, 60_000);
      await using fresh = await freshPage();
      await fresh.route('**/api/cluster', (route) => route.fulfill({ json: view }));
      await fresh.route('**/api/writtenBytes', (route) =>
        route.fulfill({ json: trafficView(history, 'writtenBytes') }),
      );
      await fresh.goto((http as MetricsServer).url);
      await fresh.locator('#stores td').first().waitFor();
      expect(await fresh.locator('#stores tbody tr').innerText()).toMatch(/silent for \d+ s\s+1\s+0\s/);
      expect(await fresh.locator('#tiles').textContent()).toContain('0 of 1');
      await fresh.locator('#keys li').waitFor();
      await fresh.locator('#map').press('End');
      expect(await fresh.locator('#cell').textContent()).toContain(' 0 B/s');
    }
  });

  it('shows an eviction of leaders and a pause of balancing', async () => {
    const registry = new Registry([], 0);
    applyReport(registry, statusOf(1, [regionOf(1, '', '')]), 0);
    const stores = reportStores(registry, new Set(), DAY_MS, 0);
    const steering = { pauseLeftMs: 30_000, evictions: [{ storeId: 1, leftMs: 20_000 }] };
    const view = clusterView('c', registry, { stores, operators: [], steering }, 0);
    await using fresh = await freshPage();
    await fresh.route('**/api/cluster', (route) => route.fulfill({ json: view }));
    await fresh.goto((http as MetricsServer).url);
    expect(await fresh.locator('#stores tbody tr').innerText()).toContain('up, leaders kept off for 20 s');
    expect(await fresh.locator('#operators li').innerText()).toBe('paused balancing for another 30 s; repairs go on');
  });

  it('lists the alarms of stores and PD members, with the command that helps', async () => {
    await expect.poll(() => page.locator('#alarms li').count()).toBe(2);
    expect(await textOf('#alarms li')).toMatch(/^duplicate-store PD member 1 .*10\.9\.9\.9/);
    expect(await textOf('#alarms li:last-child')).toContain(HTML);
    expect(await textOf('#alarms li:last-child .help')).toContain('nokv stores drain 1');
  });

  it('shows the nodes, the findings and the age of the last backup', async () => {
    expect(await textOf('#findings li')).toContain(`store-down Stores do not answer.${HTML}`);
    expect(await textOf('#members tbody tr')).toContain('no TLSleader');
    expect(await page.locator('#nodes td').allTextContents()).toEqual([
      ...['1', 'a:1', '0.5.0', 'expires in 9 d', '0.26 ms / 2 s', '-'],
      ...['2', 'b:1', 'no answer', '-', '-', '-'],
    ]);
    expect(await textOf('#tiles')).toContain('24 h agolast full backup2 s lagchange log');
  });

  it('lists regions with a problem', async () => {
    // On a busy machine the first report is stale by now, which would be a problem of every region.
    await expect
      .poll(() => report().then(() => textOf('#tiles button')), { interval: 1000 })
      .toBe('1region has a problem');
    await page.locator('#tiles button').first().press('Enter');
    expect(await textOf('#regions tbody tr td')).toBe('42');
    // The reports carry no size, which is not the same as 0 B.
    expect(await textOf('#regions tbody tr td:nth-child(6)')).toBe('-');
    expect(await textOf('#regions tbody tr td:last-child')).toBe('store 3 away');
  });

  it('shows a killed store as a gap in the charts, with the election that follows', async () => {
    const address = `127.0.0.1:${await freePort()}`;
    await withCluster({ pdFlags: ['--metrics-addr', address] }, async (cluster) => {
      await using live = await (browser as Browser).newPage();
      live.setDefaultTimeout(0);
      await live.goto(`http://${address}`);
      for (const name of ['create', 'follow']) {
        const command = new RegExp(`^nokv backup ${name} --cluster [\\d.]+:\\d+ --to\\s+\\./backups$`);
        await live.locator('#no-backup').getByText(command).waitFor();
      }
      const lineOf = (id: number) => live.locator(`.diskBytes path[data-store="${id}"]`);
      const victim = await cluster.busiest(cluster.stores);
      const { storeId } = victim;
      await lineOf(storeId).waitFor({ state: 'attached' });
      expect(await live.locator('#load-note').innerText()).toMatch(/^The history begins at \d\d:\d\d, when PD elected/);
      expect(await live.locator('#load-times span').count()).toBeGreaterThan(3);
      await cluster.end(victim, 'SIGKILL');
      const row = live.locator('#values tr', { hasText: `store ${storeId}` });
      await row.getByText('no report').waitFor();
      expect(await live.locator('.outage').last().textContent()).toBe(`store ${storeId}`);
      const recentEvents = async (): Promise<string> => {
        let texts = '';
        for (const key of ['End', 'PageUp', 'PageUp']) {
          await live.press('#plot', key);
          texts += await live.locator('#events').innerText();
        }
        return texts;
      };
      await expect.poll(recentEvents).toContain(`takes over from store ${storeId}`);
      expect(await live.locator('.mark.election').count()).toBeGreaterThan(0);
      cluster.run(victim);
      // The line begins again after the gap, and does not bridge it.
      const subpathsOf = async (id: number) => (await lineOf(id).getAttribute('d'))?.match(/M/g);
      await expect.poll(() => subpathsOf(storeId), { interval: 500 }).toHaveLength(2);
      expect(await subpathsOf((storeId % 3) + 1)).toHaveLength(1);
    });
  });

  it('is not shown without the secret', async () => {
    for (const path of ['/', '/api/cluster']) {
      expect((await fetch(`${http?.url}${path}`)).status).toBe(401);
    }
  });
});
