/**
 * Pairs of counters in two regions. Each worker increments its own pair with `db.transaction()`, so a transaction that
 * commits twice, in part, or against its reported outcome shows in the next read.
 */

import { NokvError } from '../../../base/errors.js';
import type { ClusterClient, ClusterTransaction } from '../../../library/client/index.js';
import { Counter } from '../check/counter.js';
import { pick } from '../pick.js';
import { commitMsOf } from '../plan.js';
import type { Actor } from '../run.js';
import { Violation } from '../violation.js';
import { COUNTER_PRIMARIES, secondaryOf } from '../workloads/keys.js';
import { PATIENT_MS, type ApiRun } from './api-run.js';

const PAUSE_MS = 2000;

/**
 * Half of the workers have the timeout of the seed, and give up during faults. The others retry until the fault is
 * over.
 */
export function startCounters(api: ApiRun): void {
  for (const [i, timeoutMs] of [api.run.plan.timeoutMs, PATIENT_MS].entries()) {
    const primaries = COUNTER_PRIMARIES.filter((_, worker) => worker % 2 === i);
    api.run.startUser(`counters-${i + 1}`, async (actor) => {
      const db = await api.connect(actor, timeoutMs);
      const counters = primaries.map((key) => new Counter([key, secondaryOf(key)]));
      await Promise.all(counters.map((counter) => work(api, actor, db, counter)));
      const patient = await api.connect(actor, PATIENT_MS);
      for (const counter of counters) {
        await api.insist(actor, async () => counter.check(await valuesOf(patient, counter)));
      }
      await Promise.all([db.close(), patient.close()]);
    });
  }
}

async function work(api: ApiRun, actor: Actor, db: ClusterClient, counter: Counter) {
  for (;;) {
    await api.pauseUnlessRushed(actor, PAUSE_MS, commitMsOf(api.run.plan));
    if (api.isOver) return;
    const outcome = await api.attempt(() => increment(actor, db, counter));
    counter.end(outcome);
    if (outcome === 'done') api.run.counts.increments++;
    // A call can fail without any time passing.
    else await actor.sleep(10);
  }
}

function increment({ random }: Actor, db: ClusterClient, counter: Counter): Promise<void> {
  let failure: unknown;
  const body = async (txn: ClusterTransaction): Promise<void> => {
    if (failure instanceof NokvError && failure.outcome === 'unknown') {
      const text = `the transaction on ${counter.keys.join(' and ')} ran again after the outcome "unknown": ${failure.message}`;
      throw new Violation('outcomes', text);
    }
    txn.onRollback(({ error }) => {
      failure = error;
    });
    const value = counter.check(await valuesOf(txn, counter));
    for (const key of counter.keys) txn.put(key, String(value + 1));
  };
  return db.transaction(body, { isolation: pick(random, 'snapshot', 'serializable') });
}

async function valuesOf(reader: ClusterClient | ClusterTransaction, { keys }: Counter) {
  const values = await reader.getMany(keys);
  return values.map((value) => Number(new TextDecoder().decode(value)));
}
