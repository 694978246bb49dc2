/** Notes the time of a completed full backup in the cluster record, from which the cluster page and the metrics take it. */
import type { Env } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import type { AdminCredentials } from '../client/admin/admin-session.js';
import { ClusterAdmin } from '../client/admin/cluster-admin.js';
import type { Nodes } from '../client/routing/nodes.js';
import { pinnedTo } from '../rpc/messages/cluster-record.js';

/** One node is enough, because the nodes pass the record on. This many are tried. */
const ATTEMPTS_MAX = 3;

/** The backup is complete without the note, so a failure is only logged. */
export async function noteLastBackup(
  env: Env,
  { record, addresses }: Pick<Nodes, 'record' | 'addresses'>,
  credentials: AdminCredentials,
  createdMs: number,
): Promise<void> {
  const admin = new ClusterAdmin([], { ...credentials, env, records: pinnedTo({ record }) });
  // The revision decides, and not the time, so that one backup under a wrong clock does not hide all later ones.
  const lastBackup = { value: createdMs, revision: record.lastBackup.revision + 1 };
  let reason = '';
  for (const address of addresses.slice(0, ATTEMPTS_MAX)) {
    try {
      await admin.call('record', address, { kind: 'record', merge: { ...record, lastBackup } });
      return;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      reason = error.message;
    }
  }
  env.log.write('warn', 'cannot note the time of the backup in the cluster', { reason });
}
