/**
 * A commit across regions loses PD before it has a commitTs. Calls on single rows must go on, also on the rows that it
 * locked.
 */

import type { Outcome } from '../counts.js';
import type { Actor, SimRun } from '../run.js';
import { Violation } from '../violation.js';
import { ROWS } from '../workloads/keys.js';
import { encodeValue } from '../workloads/values.js';
import { PATIENT_MS, type ApiRun } from './api-run.js';
import { RowReader } from './row-reader.js';
import { WorkloadRowWriter } from './row-writer.js';

/** The default timeout of a client. A lock that is not extended lasts half as long. */
const SINGLE_ROW_MS = 10_000;

/** Requires a cluster with PD that no other fault strikes. */
export function startOutage(api: ApiRun): void {
  api.run.startUser('outage', (actor) => commitWithoutPd(api, actor));
}

/**
 * A seed may let its stores forget request ids so early that one lost packet makes a put `unknown`. Such a put is
 * repeated, but must succeed within the time of the first one.
 */
async function putRow({ world, plan }: SimRun, writer: WorkloadRowWriter, key: string): Promise<Outcome> {
  const { requestIdLifetimeMs, deduplicatedWritesMax } = plan.knobs;
  const mayForget = (requestIdLifetimeMs ?? deduplicatedWritesMax) !== undefined;
  const endUs = world.nowUs + SINGLE_ROW_MS * 1000;
  for (;;) {
    const outcome = await writer.write(new Map([[key, writer.newValue()]]));
    if (world.nowUs > endUs) return 'unknown';
    if (outcome !== 'unknown' || !mayForget) return outcome;
  }
}

async function commitWithoutPd(api: ApiRun, actor: Actor): Promise<void> {
  const { cluster, world, counts } = api.run;
  const { rows } = api;
  const patient = await api.connect(actor, PATIENT_MS);
  const db = await api.connect(actor, SINGLE_ROW_MS);
  const reader = new RowReader(api, actor, db);
  const writer = new WorkloadRowWriter(api, actor, db, reader);
  const keys = [ROWS[0], ROWS.at(-1)] as [string, string];
  let txn = patient.begin();
  await api.insist(actor, async () => {
    txn.rollback();
    txn = patient.begin();
    await txn.getMany(keys);
  });
  const values = new Map(keys.map((key) => [key, writer.newValue()]));
  for (const [key, value] of values) txn.put(key, encodeValue(value));

  world.note('PD dies before a commit, and stays away');
  counts.pdOutages++;
  for (const member of cluster.pdMembers) cluster.kill(member, { kind: 'kill' }, 2 * PATIENT_MS);
  const write = rows.begin('the commit without PD', values);
  const commit = async (): Promise<void> => {
    rows.end(write, await api.attempt(() => txn.commit()));
  };
  const useSingleRows = async (): Promise<void> => {
    await actor.sleep(500);
    for (const key of keys) {
      const read = await api.attempt(() => reader.read('get', key));
      const put = read === 'done' && (await putRow(api.run, writer, key));
      if (put === 'done') continue;
      const call = read === 'done' ? 'put' : 'get';
      throw new Violation('progress', `a ${call} of ${key} fails while PD is away`);
    }
    cluster.startAll();
  };
  await Promise.all([commit(), useSingleRows()]);
  for (const key of keys) await api.insist(actor, () => reader.read('view', key));
  await Promise.all([patient.close(), db.close()]);
}
