/** The page of the control plane in a real browser, where one is installed. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { sharedSecretOf } from '../../../src/env/shared-secret.js';
import { PdLink } from '../../../src/pd/link/pd-link.js';
import type { RegionStatus } from '../../../src/rpc/messages/calls.js';
import { type MetricsServer, startMetricsServer } from '../../../src/metrics/metrics-server.js';
import { type PdMember, startPdMember } from '../../../src/node/pd/member.js';
import { pageFiles } from '../../../src/node/pd/page-files.js';
import { PdSite } from '../../../src/node/pd/pd-site.js';
import { regionOf, statusOf } from '../../pd/reports.js';
import { Browser, browserPath } from './browser.js';
import { freePort } from '../../ports.js';

const REGIONS = 10_000;
const SECRET = 'between us';
const HTML = '<img src=x onerror="document.title=1">';
const workdir = mkdtempSync(join(tmpdir(), 'nokv-page-'));
const path = browserPath();

let member: PdMember | undefined;
let link: PdLink | undefined;
let http: MetricsServer | undefined;
let browser: Browser | undefined;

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

beforeAll(async () => {
  if (path === undefined) return;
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
  const status = { ...statusOf(1, regions()), host: HTML };
  // An election is under way.
  while (
    !(await asking.report(status, 0).then(
      () => true,
      () => false,
    ))
  );
  const view = (name: string): Promise<string> => asking.view(name);
  const site = new PdSite({ files: pageFiles(), secret: SECRET, isNear: true, view });
  http = await startMetricsServer({ stats: () => ({}), site });
  browser = await Browser.open(path);
  await browser.go(http.url.replace('//', `//me:${encodeURIComponent(SECRET)}@`));
  await browser.until('document.querySelector("#regions tbody tr") !== null');
}, 60_000);

afterAll(async () => {
  await browser?.close();
  await http?.close();
  link?.close();
  await member?.close();
  rmSync(workdir, { recursive: true, force: true });
});

const textOf = (selector: string): string => `document.querySelector('${selector}').textContent`;

describe('the page in a browser', () => {
  it('shows what is in keys and names as text', async ({ skip }) => {
    if (browser === undefined) return skip('no Chromium on PATH');
    expect(await browser.value(textOf('#regions tbody tr:nth-child(2) td:nth-child(2)'))).toBe(
      `0${HTML}`,
    );
    expect(await browser.value(textOf('#stores tbody td:nth-child(3)'))).toBe(HTML);
    expect(await browser.value('document.querySelectorAll("img").length')).toBe(0);
    expect(await browser.value('document.title')).toBe('NoKV');
  });

  it('finds and sorts ten thousand regions, by the keyboard alone', async ({ skip }) => {
    if (browser === undefined) return skip('no Chromium on PATH');
    const first = textOf('#regions tbody td');
    expect(await browser.value(textOf('#range'))).toBe('1 to 50 of 10,000');
    await browser.value('document.querySelector("#regions th:nth-child(7) button").focus()');
    await browser.press('Enter');
    expect(await browser.value(first)).toBe('10000');
    await browser.press('Enter');
    expect(await browser.value(first)).toBe('1');
    await browser.value(`(() => {
      const find = document.querySelector('#find');
      find.value = 'k00500x';
      find.dispatchEvent(new Event('input'));
    })()`);
    // The one that has this key.
    expect(await browser.value(first)).toBe('501');
    expect(await browser.value(textOf('#range'))).toBe('1 to 1 of 1');
  });

  it('has a map of traffic that the keyboard reaches, too', async ({ skip }) => {
    if (browser === undefined) return skip('no Chromium on PATH');
    await browser.until('document.querySelector("#map").height > 1');
    await browser.value('document.querySelector("#map").focus()');
    await browser.press('ArrowDown', 'ArrowDown');
    expect(await browser.value(textOf('#cell'))).toMatch(/B\/s +k\d+ to before k\d+$/);
    await browser.press('Enter');
    expect(await browser.value('document.querySelector("#find").value')).toMatch(/^k\d+$/);
  });

  it('lists regions with a problem', async ({ skip }) => {
    if (browser === undefined) return skip('no Chromium on PATH');
    const problem = 'document.querySelector("#tiles button")';
    expect(await browser.value(`${problem}.textContent`)).toBe('1has a problem');
    await browser.value(`${problem}.focus()`);
    await browser.press('Enter');
    expect(await browser.value(textOf('#regions tbody tr td'))).toBe('42');
    expect(await browser.value(textOf('#regions tbody tr td:last-child'))).toBe('store 3 away');
  });

  it('is not shown without the secret', async ({ skip }) => {
    if (http === undefined) return skip('no Chromium on PATH');
    for (const page of ['/', '/api/cluster']) {
      expect((await fetch(http.url + page)).status).toBe(401);
    }
  });
});
