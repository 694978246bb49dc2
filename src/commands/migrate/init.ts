import { boolean, integer, string } from '@oclif/core/flags';
import { shellWord } from '../../base/text/shell-word.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { optionsFlag, workdirFlag } from '../../cli/flags/common-flags.js';
import { recoverFlag } from '../../cli/flags/migrate-flags.js';

interface Result {
  readonly workdir: string;
  readonly mode: string;
  readonly cluster_id: string;
  readonly store_id: number;
  readonly region_id: number;
  readonly peer_id: number;
  /** False if the workdir had already been converted. */
  readonly changed: boolean;
  readonly next_steps: readonly string[];
}

export default class MigrateInit extends BaseCommand<typeof MigrateInit> {
  static override summary = 'Convert a database in place into the first replica of a cluster.';
  static override description =
    'Stop the application first. No rows are copied, so this takes about as long as opening the database. If it is interrupted, ' +
    'run it again. Afterwards, continue with `nokv migrate run`, start the workdir with `nokv serve`, or undo the conversion with ' +
    '`nokv migrate rollback`. See docs/operations/migration.md.';
  static override examples = [
    '<%= config.bin %> migrate init --workdir ./data',
    '<%= config.bin %> migrate init --workdir ./data --store 1 --region 1 --peer 101 --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    store: integer({
      description: 'id to assign to the store (default 1)',
      env: 'NOKV_FIRST_STORE',
      min: 1,
    }),
    region: integer({
      description: 'id to assign to the region that covers all keys (default 1)',
      env: 'NOKV_FIRST_REGION',
      min: 1,
    }),
    peer: integer({
      description: 'peer id to assign to the replica (default: random)',
      env: 'NOKV_PEER_ID',
      min: 1,
    }),
    'cluster-id': string({
      description:
        'id that distinguishes this cluster from others (default: random, until `nokv migrate run --pd-nodes` takes that of PD)',
      env: 'NOKV_CLUSTER_ID',
    }),
    recover: recoverFlag,
    'keep-history': boolean({
      description:
        'keep every version of each row until `nokv regions drop-history` (default: on if the application wrote its own versions)',
      env: 'NOKV_KEEP_HISTORY',
      allowNo: true,
    }),
    options: optionsFlag,
  };

  override async run(): Promise<Result> {
    const { beginMigration } = await import('../../tools/migrate/begin.js');
    const { nextSteps } = await import('../../tools/migrate/next-steps.js');
    const { flags } = this;
    const begun = await beginMigration({
      workdir: flags.workdir,
      clusterId: flags['cluster-id'],
      storeId: flags.store,
      regionId: flags.region,
      peerId: flags.peer,
      recovers: flags.recover,
      optionsFile: flags.options,
      keepsHistory: flags['keep-history'],
      signal: this.signal,
    });
    const { workdir, mode, clusterId, storeId, regionId, peerId, isNew } = begun;
    this.log(`Workdir  ${workdir}`);
    this.log(`Mode     ${mode}${isNew ? '' : ', as before'}`);
    this.log(`Cluster  ${clusterId}`);
    this.log(`Store    ${storeId}`);
    this.log(`Region   ${regionId}`);
    this.log(`Peer     ${peerId}`);
    const { steps } = nextSteps(workdir, begun);
    for (const step of steps) this.log(`Next     ${step}`);
    this.log(`Or       nokv migrate run --workdir ${shellWord(workdir)} --pd 1 --detach`);
    return {
      workdir,
      mode,
      cluster_id: clusterId,
      store_id: storeId,
      region_id: regionId,
      peer_id: peerId,
      changed: isNew,
      next_steps: steps,
    };
  }
}
