/**
 * Clients read and write single keys while three stores are killed, frozen and partitioned. The history must be
 * linearizable.
 */

import { History } from '../../../../src/tools/sim/check/history.js';
import type { RegisterCall } from '../../../../src/tools/sim/check/register.js';
import { injectFaults } from '../inject.js';
import { type Client, type Db, Load } from '../load.js';
import { check, codeOf, type Random, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

const HOT_KEYS = 5;
const COLD_KEYS = 2000;
const CLIENTS = 12;
const TIMEOUT_MS = 5000;
const FAULT_EVERY_MS = 3500;
/** A run with fewer acknowledged calls per second is void. */
const RATE_MIN = 20;

export function test(run: Run, { seconds }: { seconds: number }): Promise<void> {
  return Testbed.use(run, { pdMembers: 0, proxied: 'stores' }, async (bed) => {
    const history = new History();
    const load = new Load(run, [], 0);
    for (const i of range(CLIENTS)) {
      const client = {
        name: `c${i}`,
        db: await bed.connect({ timeoutMs: TIMEOUT_MS }),
        isHasty: false,
      };
      let calls = 0;
      load.spawn((random) => callOnce(load, client, history, `c${i}.${calls++}`, random));
    }
    const { cluster } = bed;
    const anyStore = () => run.random.pick(cluster.stores);
    const faults = {
      'store killed': async () => {
        await bed.restart(anyStore(), 'SIGKILL', 2000);
        if (run.random.chance(1, 2)) return true;
        // The fault loop waits for a full recovery, so only this second kill can meet a store that is starting or
        // catching up.
        await run.pause(run.random.below(1500));
        return bed.restart(anyStore(), 'SIGKILL', 0);
      },
      'store frozen': () => bed.inflict('freeze', anyStore(), 500, 3500),
      'store partitioned': () => bed.inflict('cut-from-peers', anyStore(), 500, 4500),
      'all killed': async () => {
        await cluster.stop('SIGKILL');
        for (const store of cluster.stores) cluster.run(store);
        return true;
      },
    };
    await injectFaults(bed, load, faults, { seconds, everyMs: FAULT_EVERY_MS });
    await load.stop();
    run.report['undecided_keys'] = history.check();
    const done = load.acknowledged('single keys');
    check(done >= RATE_MIN * Math.max(1, seconds), () => `void: only ${done} calls succeeded`);
  });
}

/** Makes one random call, and records it. No other call writes `value`. */
async function callOnce(load: Load, client: Client, history: History, value: string, random: Random): Promise<void> {
  const isHot = random.chance(1, 2);
  const key = isHot ? `hot${random.below(HOT_KEYS)}` : `cold${random.below(COLD_KEYS)}`;
  const choice = random.below(10);
  let call: RegisterCall = { kind: 'swap', expected: undefined, value, isDone: undefined };
  if (choice < 4) call = { kind: 'get', found: undefined };
  else if (choice < 8) call = { kind: 'set', value: choice === 7 ? undefined : value };
  const open = history.begin(client.name, key, call);
  const outcome = await load.attempt('single keys', client, async () => open.done(await send(client.db, key, call)));
  if (outcome === 'none') open.dropped();
}

/** Returns the call with its result. */
async function send(db: Db, key: string, call: RegisterCall): Promise<RegisterCall> {
  if (call.kind === 'get') return { ...call, found: await db.get(key) };
  if (call.kind === 'set') {
    await (call.value === undefined ? db.del(key) : db.put(key, call.value));
    return call;
  }
  try {
    await db.put(key, call.value!, { ifAbsent: true });
    return { ...call, isDone: true };
  } catch (error) {
    if (codeOf(error) !== 'NOKV_CONFLICT') throw error;
    return { ...call, isDone: false };
  }
}
