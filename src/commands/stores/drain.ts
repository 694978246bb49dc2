import { clusterFlags, durationFlag } from '../../cli/flags/common-flags.js';
import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { storeJson } from '../../cli/reports/store-report.js';
import { idArgument } from '../../cli/flags/id-argument.js';

export default class StoresDrain extends InspectingCommand<typeof StoresDrain> {
  static override summary = 'Move all leaders and replicas off a store.';
  static override description =
    'PD moves the leaders first, then the replicas, and places no new ones on the store. Clients keep working. The store stays in ' +
    'this state across restarts of its node and of PD, until --undo. See docs/operations/balancing.md.';
  static override examples = [
    '<%= config.bin %> stores drain 3 --wait 10m --cluster 127.0.0.1:20170',
    '<%= config.bin %> stores drain 3 --undo',
  ];
  static override args = {
    store: idArgument({ description: 'id of the store', required: true }),
  };
  static override flags = {
    wait: durationFlag({
      description: 'how long to wait for the store to become empty (default: do not wait)',
      env: 'NOKV_WAIT',
    }),
    undo: toggle({
      description: 'allow replicas on the store again',
      env: 'NOKV_UNDO',
      exclusive: ['wait'],
    }),
    ...clusterFlags,
  };

  override async run(): Promise<object> {
    const { ClusterAdmin } = await import('../../client/admin/cluster-admin.js');
    const { store: storeId } = this.args;
    const { undo, wait: waitMs } = this.flags;
    const step = undo ? 'return' : 'drain';
    const admin = ClusterAdmin.fromFlags(this.flags);
    const { stores } = await admin.stores({ kind: 'stores', step, storeId });
    const store = stores.find((one) => one.storeId === storeId);
    if (undo) await this.text(`store ${storeId} takes replicas again`);
    else if (waitMs === undefined) {
      const left = formatCountOf(store?.replicas ?? 0, 'replica');
      await this.text(`store ${storeId} gives away ${left}; see ${this.config.bin} stores`);
    } else {
      let before = -1;
      const onProgress = (replicas: number): void => {
        if (replicas !== before) this.note(`${formatCountOf(replicas, 'replica')} left`);
        before = replicas;
      };
      const { signal } = this;
      const wait = { storeId, waitMs, signal, onProgress };
      const drained = await admin.waitUntilDrained(wait);
      await this.text(`store ${storeId} is empty: stop its node`);
      return storeJson(drained);
    }
    return store === undefined ? {} : storeJson(store);
  }
}
