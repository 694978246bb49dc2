import { rm } from 'node:fs/promises';
import { relative, resolve } from 'node:path';
import { string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { keepDoubtfulFlag, keyFormatFlag, workdirFlag } from '../cli/flags/common-flags.js';
import { formatCountOf } from '../cli/format/units.js';
import { startProgress } from '../cli/io/progress.js';
import { salvageError, salvageLines } from '../cli/reports/salvage-text.js';
import { type RepairReport, repairWorkdir } from '../api/salvage.js';

export default class Repair extends BaseCommand<typeof Repair> {
  static override summary = 'Write what can be read of a damaged database into a new one.';
  static override description = `The old directory is only read, and stays as it is. What is lost is named: file, offset and keys.
Where a lost block may have held a newer value of a row, or a delete, the row is left out; --keep-doubtful keeps it.
Status 6 when something is missing, 0 when everything was there. "nokv check" only looks.`;
  static override examples = [
    '<%= config.bin %> repair --workdir ./data --out ./repaired',
    '<%= config.bin %> repair --workdir ./data --out ./repaired --keep-doubtful --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    out: string({
      char: 'o',
      description: 'directory of the new database; it must be absent or empty',
      env: 'NOKV_REPAIR_OUT',
      helpValue: 'DIR',
      required: true,
    }),
    'keep-doubtful': keepDoubtfulFlag,
    'key-format': keyFormatFlag(),
  };

  override async run(): Promise<RepairReport> {
    const { workdir, out, quiet } = this.flags;
    const keepDoubtful = this.flags['keep-doubtful'];
    mustBeApart(workdir, out);
    const format = (rows: number): string => formatCountOf(rows, 'row');
    const progress = await startProgress({ label: 'Repairing', format, isQuiet: quiet });
    let report: RepairReport;
    try {
      report = await repairWorkdir(workdir, out, {
        keepDoubtful,
        signal: this.signal,
        onProgress: (rows) => progress.update(rows),
        // A part of a database must not pass for one.
        onFailure: () => rm(out, { recursive: true, force: true }),
      });
    } finally {
      progress.stop();
    }
    const lines = salvageLines(report, keepDoubtful, this.flags['key-format']);
    this.log([`${format(report.rows)} written to ${out}`, ...lines].join('\n'));
    const error = salvageError(report);
    if (error !== undefined) this.failWith(error);
    return report;
  }
}

/** @throws NokvError NOKV_INVALID when one lies within the other */
function mustBeApart(workdir: string, out: string): void {
  const between = [
    relative(resolve(workdir), resolve(out)),
    relative(resolve(out), resolve(workdir)),
  ];
  if (between.every((path) => path.startsWith('..'))) return;
  throw new NokvError('NOKV_INVALID', 'Cannot repair into the workdir itself', {
    hint: 'Name a directory beside it',
    details: { workdir, out },
  });
}
