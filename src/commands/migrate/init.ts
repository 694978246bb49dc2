import { boolean, integer, string } from '@oclif/core/flags';
import { BaseCommand } from '../../cli/command/base-command.js';
import { optionsFlag, workdirFlag } from '../../cli/flags/common-flags.js';

interface Result {
  readonly workdir: string;
  readonly mode: string;
  readonly cluster_id: string;
  readonly store_id: number;
  readonly region_id: number;
  readonly peer_id: number;
  /** False: it was done before. */
  readonly changed: boolean;
}

export default class MigrateInit extends BaseCommand<typeof MigrateInit> {
  static override summary = 'Make a database the first replica of a cluster, in place.';
  static override description =
    'Stop the application first. No row is copied: it takes as long as opening the directory. Interrupted anywhere, run it again. ' +
    'Afterwards the directory opens with `nokv serve`, and `nokv migrate rollback` gives it back. docs/operations/migration.md';
  static override examples = [
    '<%= config.bin %> migrate init --workdir ./data',
    '<%= config.bin %> migrate init --workdir ./data --store 1 --region 1 --peer 101 --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    store: integer({
      description: 'id of the store that it becomes (default 1)',
      env: 'NOKV_FIRST_STORE',
      min: 1,
    }),
    region: integer({
      description: 'id of the region that covers all keys (default 1)',
      env: 'NOKV_FIRST_REGION',
      min: 1,
    }),
    peer: integer({
      description: 'id of the replica (default: drawn)',
      env: 'NOKV_PEER_ID',
      min: 1,
    }),
    'cluster-id': string({
      description: 'what tells this cluster from others (default: drawn)',
      env: 'NOKV_CLUSTER_ID',
    }),
    recover: boolean({
      description: 'also with a log that ends torn, as a crash leaves it: cut it, as any open does',
      env: 'NOKV_RECOVER',
      default: false,
    }),
    'keep-history': boolean({
      description:
        'keep every version of a row until `nokv regions drop-history` (default: when versions of the application are found)',
      env: 'NOKV_KEEP_HISTORY',
      allowNo: true,
    }),
    options: optionsFlag,
  };

  override async run(): Promise<Result> {
    const { beginMigration } = await import('../../migrate/begin.js');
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
    });
    const { workdir, mode, clusterId, storeId, regionId, peerId, isNew } = begun;
    this.log(`Workdir  ${workdir}`);
    this.log(`Mode     ${mode}${isNew ? '' : ', as before'}`);
    this.log(`Cluster  ${clusterId}`);
    this.log(`Store    ${storeId}`);
    this.log(`Region   ${regionId}`);
    this.log(`Peer     ${peerId}`);
    return {
      workdir,
      mode,
      cluster_id: clusterId,
      store_id: storeId,
      region_id: regionId,
      peer_id: peerId,
      changed: isNew,
    };
  }
}
