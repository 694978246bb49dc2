import { BaseCommand } from '../cli/command/base-command.js';
import { optionsFlag, workdirFlag } from '../cli/flags/common-flags.js';
import { upgradeWorkdir } from '../tools/migrate/upgrade-workdir.js';

/** The result, as --json prints it. */
interface Report {
  format_before: number;
  format: number;
  /** Only the workdir of a store or PD member that has heard from its cluster has a cluster version. */
  cluster_version_before?: number | undefined;
  cluster_version?: number | undefined;
}

export default class Upgrade extends BaseCommand<typeof Upgrade> {
  static override summary = 'Upgrade the workdir of a database, or of a stopped store or PD member.';
  static override description =
    'Raises the disk format, as every open for writing does. That rewrites none of the rows; `nokv compact --rewrite` ' +
    'then compresses the existing data.\n\n' +
    'In the workdir of a store or PD member, the command also raises a cluster version that is too low for this release. ' +
    'Stop all nodes of the cluster first, and run it for each of them. See docs/operations/upgrading.md.\n\n' +
    'The upgrade is safe to repeat, but cannot be undone: older releases may refuse the workdir afterwards. Exits with ' +
    'status 5 if another process has the workdir open.';
  static override examples = [
    '<%= config.bin %> upgrade --workdir ./data',
    '<%= config.bin %> upgrade --workdir ./data --json',
  ];
  static override flags = { workdir: workdirFlag, options: optionsFlag };

  override async run(): Promise<Report> {
    const { formatBefore, format, versionBefore, version } = await upgradeWorkdir(
      this.flags.workdir,
      this.flags.options,
    );
    this.log(
      formatBefore === format
        ? `the workdir already has the newest format, ${format}`
        : `upgraded the workdir from format ${formatBefore} to ${format}`,
    );
    if (version !== undefined) {
      this.log(
        versionBefore === version
          ? `the cluster version is already ${version}`
          : `raised the cluster version from ${versionBefore} to ${version}`,
      );
    }
    return { format_before: formatBefore, format, cluster_version_before: versionBefore, cluster_version: version };
  }
}
