/** The clients of the shared rows: busy ones, and ones that stay connected and idle while the regions change. */

import { pick } from '../pick.js';
import type { Actor } from '../run.js';
import { Violation } from '../violation.js';
import { ROWS } from '../workloads/keys.js';
import { PATIENT_MS, type ApiRun } from './api-run.js';
import { RowReader } from './row-reader.js';
import { WorkloadRowWriter } from './row-writer.js';

const WRITERS = 3;
const WRITE_PAUSE_MS = 150;
const READ_PAUSE_MS = 150;
const IDLE_CLIENTS = 6;
const IDLE_MS_MAX = 6000;

export function startRows(api: ApiRun): void {
  for (let i = 1; i <= WRITERS; i++) {
    // One writer outlasts the faults, and the others give up during them.
    const timeoutMs = i === 1 ? PATIENT_MS : api.run.plan.timeoutMs;
    api.run.startUser(`rows-${i}`, async (actor) => {
      const db = await api.connect(actor, timeoutMs);
      const reader = new RowReader(api, actor, db);
      const writer = new WorkloadRowWriter(api, actor, db, reader);
      const writing = async (): Promise<void> => {
        for (; !api.isOver; await api.pause(actor, WRITE_PAUSE_MS)) await writer.any();
      };
      const reading = async (): Promise<void> => {
        for (; !api.isOver; await api.pause(actor, READ_PAUSE_MS)) await reader.any();
      };
      await Promise.all([writing(), reading()]);
      if (i === 1) {
        for (const key of ROWS) await api.insist(actor, () => reader.read('get', key));
      }
      await db.close();
    });
  }
}

export function startIdleClients(api: ApiRun): void {
  api.run.startUser('idle', (actor) =>
    Promise.all(
      Array.from({ length: IDLE_CLIENTS }, async () => {
        while (!api.isOver) await idleOnce(api, actor);
      }),
    ),
  );
}

/** The client learns the regions, sleeps through splits and merges, and then reads with its outdated routes. */
async function idleOnce(api: ApiRun, actor: Actor): Promise<void> {
  const { env, random } = actor;
  const db = await api.connect(actor);
  const reader = new RowReader(api, actor, db);
  await api.attempt(() => reader.read('get', pick(random, ...ROWS)));
  await env.clock.sleep(IDLE_MS_MAX / 6 + random.below(IDLE_MS_MAX));
  const late = pick(random, ...ROWS.slice(ROWS.length / 2));
  if (random.chance(1, 4)) await reader.inSteps(late);
  else await api.attempt(() => reader.oneByOne());
  await db[Symbol.asyncDispose]();
  if (!db.isClosed) throw new Violation('typed-errors', 'a disposed client is not closed');
}
