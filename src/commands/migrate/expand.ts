import { string } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { replicaChangeFlags } from '../../cli/flags/migrate-flags.js';
import type { ExpandedTarget } from '../../migrate/replicas.js';

export default class MigrateExpand extends InspectingCommand<typeof MigrateExpand> {
  static override summary = 'Add replicas of a migrated database on other stores.';
  static override description =
    'The replicas are added one at a time while clients keep working. Start each new node with an empty workdir and `nokv serve ' +
    '--join`. If the command is interrupted, run it again.';
  static override examples = [
    '<%= config.bin %> migrate expand --cluster 10.0.0.1:20160 --store 2@10.0.0.2:20160 --store 3@10.0.0.3:20160',
    '<%= config.bin %> migrate expand --cluster 10.0.0.1:20160 --store 2@10.0.0.2:20160 --workdir ./data --json',
  ];
  static readonly combinesTargets = true;
  static override flags = {
    ...replicaChangeFlags,
    store: string({
      aliases: ['target'],
      description: 'id and address of a store that gets a replica; repeatable',
      env: 'NOKV_TARGET',
      helpValue: 'STORE[:PEER][@HOST:PORT]',
      multiple: true,
      required: true,
    }),
  };

  override async run(): Promise<{
    leader_addr: string;
    region_id: number;
    results: readonly ExpandedTarget[];
  }> {
    const { expandTo, parseTarget } = await import('../../migrate/replicas.js');
    const { flags } = this;
    const { cluster, region, wait: waitMs } = flags;
    const isTerminal = process.stdout.isTTY;
    await this.text(`Cluster  ${cluster}, region ${region}`);
    const results = await expandTo({ ...flags, waitMs }, flags.store.map(parseTarget), (end) => {
      if ('failure' in end) this.note(`store${isTerminal ? ' ' : '='}${end.store_id} has no copy`);
      else if (isTerminal)
        this.note(
          `store ${end.store_id} ${end.target_hosted ? 'has' : 'is receiving'} its replica`,
        );
      else {
        const { store_id: store, peer_id: peer, target_hosted: hosted } = end;
        this.note(
          `store=${store} peer=${peer} hosted=${hosted} applied=${end.target_applied_index}`,
        );
      }
    });
    for (const [i, step] of isTerminal ? [] : results.entries()) {
      await this.text(
        `Step[${i}]  store=${step.store_id} peer=${step.peer_id} hosted=${step.target_hosted} applied=${step.target_applied_index}`,
      );
    }
    return { leader_addr: cluster, region_id: region, results };
  }
}
