import { BaseCommand } from '../cli/command/base-command.js';
import { optionsFlag, workdirFlag } from '../cli/flags/common-flags.js';
import { openWorkdir } from '../library/embedded/open-workdir.js';

/** The result, as --json prints it. */
interface Report {
  format_before: number;
  format: number;
}

export default class Upgrade extends BaseCommand<typeof Upgrade> {
  static override summary = 'Upgrade a workdir to the newest disk format.';
  static override description =
    'Every open for writing raises an older workdir to the newest format, and this command does it ahead of time. ' +
    'The upgrade rewrites only the manifest; `nokv compact --rewrite` then compresses the existing data. It cannot be ' +
    'undone: releases that lack the format refuse the workdir afterwards. Exits with status 5 if another process has the workdir open.';
  static override examples = [
    '<%= config.bin %> upgrade --workdir ./data',
    '<%= config.bin %> upgrade --workdir ./data --json',
  ];
  static override flags = { workdir: workdirFlag, options: optionsFlag };

  override async run(): Promise<Report> {
    const { workdir, options } = this.flags;
    const own = { createIfMissing: false, upgradeFormat: false, alone: true };
    const db = await openWorkdir(workdir, options, own);
    try {
      const { tree } = db.parts;
      const before = tree.formatAtOpen;
      await tree.upgradeFormat();
      const format = tree.formatVersion;
      this.log(
        before === format
          ? `the workdir already has the newest format, ${format}`
          : `upgraded the workdir from format ${before} to ${format}`,
      );
      return { format_before: before, format };
    } finally {
      await db.close();
    }
  }
}
