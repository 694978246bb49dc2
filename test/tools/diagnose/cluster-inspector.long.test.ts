/** `space`, `largest` and `find` on a simulated cluster, whose stores inspect their workdirs without a thread. */

import { beforeAll, describe, expect, it, vi } from 'vitest';
import { errorToPlain } from '../../../src/base/errors.js';
import type { UserRange } from '../../../src/base/key-range.js';
import type { InspectCall } from '../../../src/cluster/rpc/messages/inspect.js';
import { openDb } from '../../../src/engine/db.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../../../src/engine/key.js';
import type { AdminSession } from '../../../src/library/client/admin/admin-session.js';
import type { AdminOptions } from '../../../src/library/client/admin/cluster-admin.js';
import type { Inspector } from '../../../src/server/store/inspections.js';
import type { NodeOptions } from '../../../src/server/store/node.js';
import { prefixOfPath } from '../../../src/tools/decoded-rows/collections.js';
import { ClusterInspector } from '../../../src/tools/diagnose/cluster-inspector.js';
import { answer } from '../../../src/tools/diagnose/inspect/store-answers.js';
import { findLargest } from '../../../src/tools/diagnose/largest.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { credentialsOf, SECRET, SecuredWorld } from '../../server/access/secured-world.js';
import { utf8 } from '../../support/utf8.js';

const ALL: UserRange = { start: undefined, end: undefined };
const inCollection = (name: string, key: string): Uint8Array => Buffer.concat([prefixOfPath([name]), utf8(key)]);

/** The cuts divide a prefix, a group without a separator and a collection. */
const CUTS = ['mine:20', 'row5', inCollection('salaries', 'k3')];
const ROWS = Array.from({ length: 40 }, (_, i): (readonly [Uint8Array, number])[] => [
  [utf8(`mine:${i}`), 10 + i],
  [utf8(`p${i}:secret`), 100 + i],
  [utf8(`row${i}`), 60 + i],
  [inCollection('salaries', `k${i}`), 3000 + i],
]).flat();

class InspectedWorld extends SecuredWorld {
  /** Runs before each inspection. */
  onInspection: (storeId: number, signal: AbortSignal) => Promise<void> | void = () => undefined;

  override startStore(storeId: number, own: Partial<NodeOptions> = {}): Promise<void> {
    const inspector: Inspector = async ({ workdir }, question, { signal }) => {
      await this.onInspection(storeId, signal);
      // A database closes the executor of its Env, so the reader needs one of its own.
      const env = { ...this.storeEnvs.get(storeId)!, executor: this.clientEnv().executor };
      return answer(env, workdir, question, () => undefined);
    };
    return super.startStore(storeId, { inspector, ...own });
  }

  async filled(): Promise<this> {
    await this.start();
    const db = await this.connect({ secret: SECRET });
    await this.settled(Promise.all(ROWS.map(([key, bytes]) => db.put(key, new Uint8Array(bytes)))));
    await this.pass(1000);
    return this;
  }

  session<T>(work: (session: AdminSession) => Promise<T>, as: AdminOptions = { secret: SECRET }): Promise<T> {
    return this.settled(this.admin(as).inSession(work));
  }

  inspect<T>(work: (inspector: ClusterInspector) => Promise<T>, as?: AdminOptions): Promise<T> {
    return this.session((session) => work(new ClusterInspector(session)), as);
  }

  largest(range = ALL, as?: AdminOptions, depth = 1) {
    return this.inspect((one) => one.largest(range, { family: FAMILY_DEFAULT, count: 4, depth }), as);
  }

  find(key: Uint8Array, as?: AdminOptions, families = [FAMILY_DEFAULT]) {
    return this.inspect((one) => one.find({ key, families, versionsMax: 10 }), as);
  }
}

async function embeddedResult(depth = 1): Promise<string> {
  await using db = await openDb(createDbEnv(), '/db', {});
  for (const [key, bytes] of ROWS) await db.put(key, new Uint8Array(bytes));
  return textOf(await findLargest(db, {}, { count: 4, depth, onProgress: () => Promise.resolve() }));
}

/** Returns JSON in which all bytes are readable. */
function textOf(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, field: unknown) {
    return this[name] instanceof Uint8Array ? Buffer.from(this[name]).toString('latin1') : field;
  });
}

describe('a healthy cluster', () => {
  const world = new InspectedWorld({ cuts: CUTS });
  beforeAll(async () => {
    await world.filled();
    await world.addAccounts({
      tenant: { write: ['mine:'], roles: ['monitor'] },
      watcher: { roles: ['monitor'] },
      reader: { read: [''] },
    });
    for (const regionId of [1, 2, 3]) await world.settled(world.admin().transferLeader(regionId, regionId));
  });

  it.for([1, 2])('counts each row once, and joins the groups that regions divide, at depth %i', async (depth) => {
    const { largest, ...rest } = await world.largest(ALL, undefined, depth);
    expect(textOf(largest)).toBe(await embeddedResult(depth));
    expect(largest.prefixes[0]).toMatchObject({ collection: ['salaries'], rows: 40 });
    expect(rest).toEqual({ isComplete: true, failures: [] });
  });

  it('measures every store, and finds a key on every replica', async () => {
    const space = await world.inspect((one) => one.space());
    expect(space.answers.map(({ report }) => report.collections?.[0]?.name)).toEqual(Array(3).fill('salaries'));
    const { answers } = await world.find(utf8('row7'));
    expect(answers.map(({ report }) => report.families[0]?.versions[0]?.value_bytes)).toEqual([67, 67, 67]);
    const { failures } = await world.find(utf8('store'), undefined, [FAMILY_SYSTEM]);
    expect(failures.map(({ error }) => error.code)).toEqual(Array(3).fill('NOKV_INVALID'));
  });

  it('shows a restricted user no foreign key and no name of a collection', async () => {
    const [tenant, watcher] = [credentialsOf('tenant'), credentialsOf('watcher')];
    const own = await world.largest({ start: utf8('mine:'), end: utf8('mine;') }, tenant);
    const spaces = [
      await world.inspect((one) => one.space(), tenant),
      await world.inspect((one) => one.space(), watcher),
    ];
    expect([own.largest.rows, ...spaces.map(({ answers }) => answers.length)]).toEqual([40, 3, 3]);
    const refusals = [];
    for (const call of [
      () => world.largest(ALL, tenant),
      () => world.largest(ALL, watcher),
      () => world.largest(ALL, credentialsOf('reader')),
      () => world.find(utf8('mine:1'), tenant),
      () => world.inspect((one) => one.space(), credentialsOf('reader')),
    ]) {
      refusals.push(await call().catch((error: unknown) => errorToPlain(error)));
    }
    expect(refusals).toMatchObject(Array(5).fill({ nokv: { code: 'NOKV_DENIED' } }));
    expect(textOf([own, spaces, refusals])).not.toMatch(/salaries|secret|row\d/);
  });

  it('runs one inspection at a time, keeps it from another user, and stops it when its caller leaves', async () => {
    const signals: AbortSignal[] = [];
    world.onInspection = (_, signal) =>
      signals.push(signal) > 1
        ? undefined
        : new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
    const call: InspectCall = { kind: 'inspect', runId: 1, question: { subject: 'space', namesKeys: true } };
    const stateOf = async (as?: AdminOptions): Promise<string> =>
      (await world.session((session) => session.call('inspect', world.address(1), call), as)).state;
    expect([await stateOf(), await stateOf(credentialsOf('watcher')), await stateOf()]).toEqual([
      ...['running', 'busy', 'running'],
    ]);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await world.pass(6000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    expect((await world.inspect((one) => one.space())).failures).toEqual([]);
  });

  it('names a store that is too old without sending it the call, and reads its regions elsewhere', async () => {
    const asked = new Set<number>();
    world.onInspection = (storeId) => void asked.add(storeId);
    const { largest, failures } = await world.session((session) => {
      const send = session.send.bind(session);
      vi.spyOn(session, 'send').mockImplementation(async (address, ...rest) => {
        const response = await send(address, ...rest);
        if (address !== world.address(2) || response.result?.kind !== 'record') return response;
        return { ...response, result: { ...response.result, versionMax: 4, nokvVersion: '0.10.0' } };
      });
      return new ClusterInspector(session).largest(ALL, { family: FAMILY_DEFAULT, count: 4, depth: 1 });
    });
    expect(textOf(largest)).toBe(await embeddedResult());
    expect(failures).toMatchObject([{ storeId: 2, error: { message: expect.stringContaining('0.10.0') as string } }]);
    expect(asked.has(2)).toBe(false);
  });
});

it('names a store that dies, and reads its regions elsewhere', async () => {
  const world = await new InspectedWorld({ cuts: CUTS }).filled();
  const victim = world.leader(1);
  world.onInspection = (storeId) =>
    storeId === victim ? new Promise(() => world.clientEnv().clock.setTimer(1, () => world.kill(victim))) : undefined;
  const { largest, isComplete, failures } = await world.largest();
  expect([textOf(largest), isComplete]).toEqual([await embeddedResult(), true]);
  for (const failed of [failures, (await world.inspect((one) => one.space())).failures]) {
    expect(failed.map(({ storeId }) => storeId)).toEqual([victim]);
  }
});

it('does not take a range without a replica for an empty one', async () => {
  const world = await new InspectedWorld({ members: [1] }).filled();
  const question = { subject: 'largest', family: FAMILY_DEFAULT, ranges: [ALL], count: 1, depth: 1 } as const;
  const call = { kind: 'inspect', runId: 1, question } as const;
  await expect(world.session((session) => session.call('inspect', world.address(2), call))).rejects.toMatchObject({
    code: 'NOKV_EPOCH',
  });
  world.kill(1);
  expect(await world.largest()).toMatchObject({ isComplete: false, failures: [{ storeId: 1 }] });
});
