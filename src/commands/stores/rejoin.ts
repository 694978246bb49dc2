import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { clusterFlags, workdirFlag } from '../../cli/flags/common-flags.js';

interface Result {
  readonly store_id: number;
  readonly old_files: string | null;
}

export default class StoresRejoin extends InspectingCommand<typeof StoresRejoin> {
  static override summary = 'Empty a stopped store, so that it fetches its replicas again.';
  static override description =
    'Use it when a store does not start because a file is corrupt or missing, and after you have restored an older image of ' +
    'its disk. The command refuses unless every key has a leader and a healthy majority on the other stores. It moves the old files ' +
    'to a subdirectory of the workdir, and deletes nothing. If it is interrupted, run it again. Then start the store as usual. See ' +
    'docs/operations/self-healing.md.';
  static override examples = [
    '<%= config.bin %> stores rejoin --workdir ./store-3 --cluster 127.0.0.1:20170',
    '<%= config.bin %> stores rejoin --workdir ./store-3 --json',
  ];
  static readonly combinesTargets = true;
  static override flags = { workdir: workdirFlag, ...clusterFlags };

  override async run(): Promise<Result> {
    const { ClusterAdmin } = await import('../../library/client/admin/cluster-admin.js');
    const { rejoinStore } = await import('../../server/store/rejoin.js');
    const admin = ClusterAdmin.fromFlags(this.flags);
    const { storeId, oldFiles } = await rejoinStore(this.flags.workdir, admin, undefined, this.signal);
    await this.text(`store ${storeId} is empty, and gets its replicas back when you start it`);
    if (oldFiles !== undefined) {
      await this.text(`the old files are in ${oldFiles}`);
      await this.output.flush();
      this.note('Delete them once "nokv doctor --cluster" reports a healthy cluster');
    }
    return { store_id: storeId, old_files: oldFiles ?? null };
  }
}
