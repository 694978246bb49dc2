import type { IncomingHttpHeaders } from 'node:http';
import { describe, expect, it } from 'vitest';
import { PdSite } from '../../../src/server/pd/pd-site.js';

const files = { html: '<html>', style: 'a{}', script: 'go()' };
const view = (name: string): Promise<string> => Promise.resolve(JSON.stringify({ name }));

async function statusOf(site: PdSite, headers: IncomingHttpHeaders, path = '/api/cluster'): Promise<unknown> {
  return (await site.answer(path, headers))?.status;
}

describe('the cluster page of PD', () => {
  it('has its files and views, and nothing else', async () => {
    const site = new PdSite({ files, isLocalOnly: false, view });
    const found = async (path: string): Promise<unknown> => {
      const answer = await site.answer(path, {});
      return answer && [answer.status, answer.headers['content-type'], answer.body];
    };
    expect(await found('/')).toEqual([200, 'text/html; charset=utf-8', '<html>']);
    expect(await found('/page.js')).toEqual([200, 'text/javascript; charset=utf-8', 'go()']);
    expect(await found('/page.css')).toEqual([200, 'text/css; charset=utf-8', 'a{}']);
    const json = 'application/json; charset=utf-8';
    expect(await found('/api/reads')).toEqual([200, json, '{"name":"reads"}']);
    for (const path of ['/api/', '/api/nothing', '/api/page/cluster', '/metrics', '/page.html']) {
      expect(await found(path)).toBe(undefined);
    }
    const { headers } = (await site.answer('/', {})) ?? {};
    expect(headers?.['content-security-policy']).toContain("default-src 'none'");
  });

  it('shows no key to a user who may not read all keys', async () => {
    const alarms = [
      { kind: 'keys-unserved', text: 'no region leader has reported these keys: secret' },
      { kind: 'disk-slow', text: 'store 1 has a slow disk: 90 ms' },
    ];
    const views: Record<string, object> = {
      cluster: {
        regions: [
          [1, '', 'secret', 2],
          [2, 'secret', '', 3],
        ],
        operators: [{ problem: 'at secret' }],
        snapshots: [{ problem: 'at secret' }],
        snapshotLines: ['region 1 from store 1 to store 2: failed: at secret'],
        alarms,
      },
      'member-alarms': alarms,
      findings: [
        { id: 'keys-unserved', evidence: ['from secret'] },
        { id: 'no-leader', evidence: ['1 region: 2', 'region 2: it begins at secret'] },
      ],
      writes: { starts: ['', 'secret'] },
    };
    const jsonOf = (name: string) => Promise.resolve(JSON.stringify(views[name]));
    const site = new PdSite({ files, isLocalOnly: false, view: jsonOf });
    const bodyOf = async (name: string, mayRead: boolean) =>
      (await site.answer(`/api/${name}`, {}, mayRead))?.body ?? '';
    for (const name of Object.keys(views)) {
      expect(await bodyOf(name, true)).toBe(await jsonOf(name));
      expect(await bodyOf(name, false)).not.toContain('secret');
    }
    expect(JSON.parse(await bodyOf('cluster', false))).toMatchObject({
      regions: [
        [1, '', '(hidden)', 2],
        [2, '(hidden)', '', 3],
      ],
      alarms: [{ text: 'no region leader has reported these keys' }, alarms[1]],
    });
  });

  it('without a secret answers at a loopback address to names of this machine only', async () => {
    const near = new PdSite({ files, isLocalOnly: true, view });
    const far = new PdSite({ files, isLocalOnly: false, view });
    for (const host of ['localhost:2381', '127.0.0.1:2381', '[::1]:2381', 'localhost']) {
      expect(await statusOf(near, { host })).toBe(200);
    }
    for (const host of ['evil.example:2381', 'localhost.evil.example', '10.0.0.1', '']) {
      expect(await statusOf(near, { host })).toBe(403);
      expect(await statusOf(far, { host })).toBe(200);
    }
  });
});
