import { string } from '@oclif/core/flags';
import { continuation, type CopyDisplay, CopyingCommand } from '../../cli/command/copying-command.js';
import { copyWaitFlag } from '../../cli/flags/common-flags.js';
import { replicaChangeFlags } from '../../cli/flags/migrate-flags.js';
import type { ExpandedTarget, TargetOutcome } from '../../tools/migrate/replicas.js';

export default class MigrateExpand extends CopyingCommand<typeof MigrateExpand> {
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
    wait: copyWaitFlag,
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
    const { expandTo, parseTarget } = await import('../../tools/migrate/replicas.js');
    const { flags, signal } = this;
    const { cluster, region, wait: waitMs } = flags;
    await this.text(`Cluster  ${cluster}, region ${region}`);
    const targets = flags.store.map(parseTarget);
    const ended: TargetOutcome[] = [];
    let begunStore = 0;
    const work = (display: CopyDisplay): Promise<readonly ExpandedTarget[]> => {
      const onProgress: CopyDisplay['onProgress'] = (progress) => {
        begunStore = progress.storeId;
        display.onProgress(progress);
      };
      return expandTo({ ...flags, waitMs, signal, onProgress }, targets, (end) => {
        ended.push(end);
        display.show('starting');
        this.note(outcomeText(end, end.store_id === begunStore));
      });
    };
    const results = await this.whileCopying('Copying', work, () => {
      const left = targets.slice(ended.length).map(({ storeId }) => storeId);
      return leftBehind(region, ended, left, begunStore);
    });
    return { leader_addr: cluster, region_id: region, results };
  }
}

/** `isBegun` says that the leader has accepted the store, and so keeps copying although the wait has failed. */
function outcomeText(end: TargetOutcome, isBegun: boolean): string {
  const store = `store ${end.store_id}`;
  if ('failure' in end) return `${store} has no ${isBegun ? 'complete copy yet' : 'copy'}`;
  return `${store} ${end.target_hosted ? 'has' : 'is receiving'} its replica`;
}

/** Describes the state after an interruption. `left` are the stores without an outcome, in order. */
function leftBehind(
  region: number,
  ended: readonly TargetOutcome[],
  [current, ...later]: readonly number[],
  begunStore: number,
): string {
  const done = ended.filter((end) => !('failure' in end) && end.target_hosted);
  return [
    ...done.map(({ store_id: store }) => `Store ${store} has its replica.`),
    ...(current === undefined ? [] : [continuation(region, current, current === begunStore)]),
    ...later.map((store) => `The copy to store ${store} has not begun.`),
    'Run the same command again to continue.',
  ].join(' ');
}
