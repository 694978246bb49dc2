import type { Env } from '../base/env.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { optionsFlag, workdirFlag } from '../cli/flags/common-flags.js';
import { MEMBER_MODES, readMode } from '../engine/files/mode-file.js';
import { settledPath } from '../engine/files/settled-path.js';
import { createNodeEnv } from '../env/node-env.js';
import { loadOptions, openWorkdir } from '../library/embedded/open-workdir.js';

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
    'Raises the disk format, as every open for writing does. That rewrites only the manifest; `nokv compact --rewrite` ' +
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
    const env = createNodeEnv();
    const isNode = MEMBER_MODES.includes(readMode(env.fs, settledPath(env.fs, this.flags.workdir)).mode);
    const report = await (isNode ? this.#upgradeNode(env) : this.#upgradeDatabase());
    const { format_before: before, format, cluster_version_before: versionBefore, cluster_version: version } = report;
    this.log(
      before === format
        ? `the workdir already has the newest format, ${format}`
        : `upgraded the workdir from format ${before} to ${format}`,
    );
    if (version === undefined) return report;
    this.log(
      versionBefore === version
        ? `the cluster version is already ${version}`
        : `raised the cluster version from ${versionBefore} to ${version}`,
    );
    return report;
  }

  async #upgradeDatabase(): Promise<Report> {
    const { workdir, options } = this.flags;
    const db = await openWorkdir(workdir, options, { createIfMissing: false, alone: true });
    try {
      const { tree } = db.parts;
      await tree.upgradeFormat();
      return { format_before: tree.formatAtOpen, format: tree.formatVersion };
    } finally {
      await db.close();
    }
  }

  async #upgradeNode(env: Env): Promise<Report> {
    const { workdir, options } = this.flags;
    const { upgradeStore } = await import('../cluster/raftstore/cluster/upgrade-store.js');
    const done = await upgradeStore(env, workdir, options === undefined ? {} : await loadOptions(options));
    return {
      format_before: done.formatBefore,
      format: done.format,
      cluster_version_before: done.versionBefore,
      cluster_version: done.version,
    };
  }
}
