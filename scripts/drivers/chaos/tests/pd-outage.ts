/**
 * Kills PD and keeps it down. No call on a single key may fail meanwhile. The bank may pause, but it must stay exact
 * and then resume.
 */

import { ACCOUNTS, startBank } from '../bank.js';
import { Load } from '../load.js';
import { checkEqual, percentiles, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

/** Each of these keys has its own writer and its own region. */
const KEYS = range(8).map((i) => `count/${i}`);
/** Before and after the outage, the clients run for a tenth of its duration, but at most this long. */
const AROUND_MS_MAX = 20_000;
/** This test is about availability, not speed. */
const PAUSE_MS = 10;

export function test(run: Run, { away }: { away: number }): Promise<void> {
  const splitKeys = [ACCOUNTS[4]!, ACCOUNTS[8]!, ACCOUNTS[12]!, ...KEYS.slice(1)];
  return Testbed.use(run, { splitKeys, pdMembers: 3 }, async (bed) => {
    const { cluster } = bed;
    const db = await bed.connect();
    const load = new Load(run, [{ name: 'client', db, isHasty: false }], PAUSE_MS);
    const bank = await startBank(load, db);
    let times: number[] = [];
    for (const key of KEYS) {
      load.repeat('writes and reads of single keys', key, async (i) => {
        const startMs = performance.now();
        await db.put(key, String(i));
        checkEqual(await db.get(key), String(i), key);
        times.push(performance.now() - startMs);
        return 'acknowledged';
      });
    }
    const endPhase = (name: string): void => {
      run.table('latency')[name] = percentiles(times);
      times = [];
    };
    const aroundMs = Math.min(100 * away, AROUND_MS_MAX);
    await Promise.all([run.pause(aroundMs), load.untilProgress()]);
    endPhase('before');
    await Promise.all(cluster.pds.map((pd) => cluster.end(pd, 'SIGKILL')));
    await run.pause(1000 * away);
    for (const pd of cluster.pds) cluster.run(pd);
    await bed.untilReady();
    endPhase('away');
    await Promise.all([run.pause(aroundMs), load.untilProgress()]);
    await load.stop();
    endPhase('after');
    await bank.verify(db);
  });
}
