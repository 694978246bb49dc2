/** Runs the live list of the docs on a real database in each form, with real connections and a real browser. */

import { once } from 'node:events';
import * as http from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import { hasChromium, sees, useChromium, visit } from '../../cli/data-browser/chromium.js';
import { startSmallCluster } from '../../commands/support/small-cluster.js';
import { nokvAsync, outputOf, ROOT } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { loadRecipe } from './recipe.js';

interface Recipe {
  server: http.Server;
  tickets: DefinedCollection<string, object>;
}
/** An open database, and the flags with which another process reaches it. */
type Place = readonly [db: Database, flags?: string[]];

const require = createRequire(join(ROOT, 'package.json'));
const { address } = await startSmallCluster();
const HOSTILE = '<img src=x onerror="document.title=1"></script>\n\ndata: []\r\r\u2028 & 😀';

async function embedded(multiProcess: boolean): Promise<Place> {
  const { open } = require('nokv') as { open(path: string, options: object): Promise<Database> };
  const workdir = temporaryDirectory();
  const db = await open(workdir, { multiProcess });
  return multiProcess ? [db, ['--workdir', workdir]] : [db];
}

async function client(): Promise<Place> {
  const { connect } = require('nokv/client') as { connect(address: string): Promise<Database> };
  const db = await connect(address);
  await db.clear();
  return [db, ['--cluster', address]];
}

/** Starts the server of the recipe. The test fires its heartbeats by hand, and fails if it logs an error. */
async function serve([db, flags]: Place) {
  const errors: unknown[] = [];
  const heartbeats = new Set<() => void>();
  const globals = {
    console: { error: (error: unknown) => errors.push(error) },
    setInterval: (beat: () => void) => heartbeats.add(beat) && beat,
    clearInterval: (beat: () => void) => heartbeats.delete(beat),
  };
  const modules = { 'node:events': { once }, 'node:http': http };
  const names = ['server', 'tickets'] as const;
  const { server, tickets } = await loadRecipe<Recipe>('live-list', db, names, {
    modules,
    globals,
  });
  const responses: http.ServerResponse[] = [];
  server.on('request', (_, response) => responses.push(response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    server.close();
    server.closeAllConnections();
    await vi.waitUntil(() => heartbeats.size === 0, { timeout: 60_000 });
    await db.close();
    expect(errors).toEqual([]);
  });
  const ticketOf = (id: string, title: string, status = 'open') => ({
    id,
    title,
    assignee: 'bo',
    status,
    createdAt: 1,
  });
  return {
    origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    server,
    responses,
    /** The recipe clears a stream's heartbeat only after the loop over its list has ended. */
    heartbeats,
    put: (id: string, title: string, status?: string) => tickets.put(id, ticketOf(id, title, status)),
    /** Writes from another process, if the form has several. */
    async putElsewhere(id: string, title: string): Promise<void> {
      if (flags === undefined) return tickets.put(id, ticketOf(id, title));
      outputOf(await nokvAsync(['put', id, JSON.stringify(ticketOf(id, title)), '--collection', 'tickets', ...flags]));
    },
  };
}

/** Opens a stream, which reads nothing until `read` is called. */
async function subscribe(origin: string) {
  const request = http.get(`${origin}/events?assignee=bo`);
  const [response] = (await once(request, 'response')) as [http.IncomingMessage];
  let text = '';
  return {
    read: () => response.setEncoding('utf8').on('data', (data: string) => (text += data)),
    text: () => text,
    /** The titles of each complete event. */
    states: () =>
      text
        .split('\n\n')
        .slice(0, -1)
        .filter((event) => event !== ':')
        .map((event) => (JSON.parse(event.replace(/^data: /, '')) as { title: string }[]).map(({ title }) => title)),
    leave: () => request.destroy(),
  };
}

const FORMS = [
  ['one process', () => embedded(false)],
  ['several processes', () => embedded(true)],
  ['a cluster', client],
] as const;

describe.each(FORMS)('in %s', (_name, start) => {
  it('sends each state and a heartbeat, and ends the list of a browser that leaves', async () => {
    const { origin, put, putElsewhere, heartbeats } = await serve(await start());
    const [staying, leaving] = [await subscribe(origin), await subscribe(origin)];
    for (const stream of [staying, leaving]) stream.read();
    await expect.poll(() => [staying.states(), leaving.states()]).toEqual([[[]], [[]]]);
    await putElsewhere('t1', HOSTILE);
    await expect.poll(leaving.states).toEqual([[], [HOSTILE]]);
    await expect.poll(staying.states).toEqual([[], [HOSTILE]]);
    leaving.leave();
    await expect.poll(() => heartbeats.size).toBe(1);
    await put('t1', HOSTILE, 'closed');
    await expect.poll(staying.states).toEqual([[], [HOSTILE], []]);
    for (const beat of heartbeats) beat();
    await expect.poll(staying.text).toMatch(/\n\n:\n\n$/);
  });

  it('queues nothing for a slow reader, which then gets the newest state', async () => {
    const { origin, put, responses, heartbeats } = await serve(await start());
    const [slow, leaving, quick] = [await subscribe(origin), await subscribe(origin), await subscribe(origin)];
    quick.read();
    const titleOf = (i: number) => `${i} ${'x'.repeat(200_000)}`;
    let count = 0;
    /** The quick reader proves that the state was available to the others too. */
    const update = async (): Promise<void> => {
      const title = titleOf(++count);
      await put('t1', title);
      await vi.waitUntil(() => quick.text().endsWith(`"${title}"}]\n\n`), {
        timeout: 60_000,
        interval: 1,
      });
    };
    // The buffers of the operating system fill first. Then ten updates in a row find both connections blocked.
    const stalled = responses.slice(0, 2);
    for (let blocked = 0; blocked < 10; await update()) {
      blocked = stalled.every((response) => response.writableNeedDrain) ? blocked + 1 : 0;
    }
    for (const response of stalled) expect(response.writableLength).toBeLessThan(2 * 200_000);

    leaving.leave();
    await expect.poll(() => heartbeats.size).toBe(2);
    slow.read();
    await expect.poll(() => slow.text().endsWith(`"${titleOf(count)}"}]\n\n`)).toBe(true);
    expect(slow.states().length).toBeLessThan(quick.states().length - 5);
  });

  it('answers odd requests, and keeps serving', async () => {
    const { origin } = await serve(await start());
    const paths = ['/events', '/events?assignee=', '//?assignee=bo', '/other?assignee=bo', '/?assignee=%ff%00'];
    const statuses = await Promise.all(paths.map(async (path) => (await fetch(origin + path)).status));
    expect(statuses).toEqual([400, 400, 404, 404, 200]);
  });
});

describe.runIf(hasChromium())('in a browser', () => {
  useChromium();

  it.each(FORMS)('shows titles as text, and catches up after a lost connection, in %s', async (_name, start) => {
    const { origin, server, put, putElsewhere, heartbeats } = await serve(await start());
    const page = await visit(`${origin}/?assignee=bo`);
    const titles = () => page.locator('li').allTextContents();
    await sees(page, 'Live');
    await putElsewhere('t1', HOSTILE);
    await expect.poll(titles).toEqual([HOSTILE]);
    expect([await page.locator('li *').count(), await page.title()]).toEqual([0, 'Open tickets']);

    server.closeAllConnections();
    await Promise.all([sees(page, 'Offline'), put('t2', 'Missed')]);
    await expect.poll(titles).toEqual(['Missed', HOSTILE]);
    await page.close();
    await expect.poll(() => heartbeats.size).toBe(0);
  });
});
