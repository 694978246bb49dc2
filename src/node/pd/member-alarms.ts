/** Collects the alarms of PD's members for the cluster page. Each member is asked directly, so this works while PD has no leader. */
import { NokvError } from '../../base/errors.js';
import type { ClusterAdmin } from '../../client/admin/cluster-admin.js';
import type { AlarmView } from '../../pd/dashboard/view-types.js';
import { alarmTexts, nodeNameOf } from '../../rpc/messages/alarm-text.js';
import { PD_REGION, pdStoreId } from '../../rpc/pd-region.js';

/** `addresses` are those of all members, by member id. */
export async function memberAlarms(
  admin: ClusterAdmin,
  addresses: ReadonlyMap<number, string>,
): Promise<AlarmView[]> {
  const all = [...addresses].map(async ([member, address]): Promise<AlarmView[]> => {
    const storeId = pdStoreId(member);
    try {
      return alarmTexts(storeId, (await admin.nodeStatus(address, { regionId: PD_REGION })).alarms);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      const text = `${nodeNameOf(storeId)} does not answer: ${error.message}`;
      const help = 'Check the network, or restart its "nokv pd" process';
      return [{ kind: 'control-plane-member-down', severity: 'warning', text, help, ageMs: 0 }];
    }
  });
  return (await Promise.all(all)).flat();
}
