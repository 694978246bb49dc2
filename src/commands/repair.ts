import { isAbsolute, relative, resolve } from 'node:path';
import { string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { formatCountOf } from '../base/text/units.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { keepDoubtfulFlag, keyFormatFlag, workdirFlag } from '../cli/flags/common-flags.js';
import { foldOnTerminal } from '../cli/format/fold.js';
import { FINDING_INDENT } from '../cli/reports/findings-text.js';
import { markReporter } from '../cli/reports/marked-indexes.js';
import { salvageError, salvageLines } from '../cli/reports/salvage-text.js';
import { type RepairReport, repairWorkdir } from '../library/embedded/salvage.js';

export default class Repair extends BaseCommand<typeof Repair> {
  static override summary = 'Copy the readable rows of a corrupt database to a new one.';
  static override description =
    'The old workdir is only read. The command copies the newest version of each row, with its expiry time, in all three column ' +
    'families. It does not copy older versions or the position of an import. It reports the file, offset and keys of everything ' +
    'that is lost, and then exits with status 6. To check without copying, use `nokv check`. A workdir of a newer format is refused with ' +
    'status 10.\n\n' +
    'A corrupt table block loses its rows, about 4 KiB. A corrupt table index or footer loses the table. A corrupt value-log ' +
    'record loses its value. A corrupt write-ahead log loses all later writes, so their rows keep their earlier values. A corrupt ' +
    'filter, manifest or CURRENT file loses no rows.\n\n' +
    'A lost block may have overwritten or deleted a row that an older table still has. Such rows are skipped and counted, unless ' +
    'you give --keep-doubtful.\n\n' +
    'If a defined collection may have lost keys, its indexes cannot be read until you run `nokv index rebuild` on the new database.';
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
    const { workdir, out } = this.flags;
    const keepDoubtful = this.flags['keep-doubtful'];
    mustBeApart(workdir, out);
    const format = (rows: number): string => formatCountOf(rows, 'row');
    const onMarked = markReporter((text) => this.caution(text));
    const report = await this.withProgress({ label: 'Repairing', format }, (onProgress) =>
      repairWorkdir(workdir, out, {
        keepDoubtful,
        signal: this.signal,
        onProgress,
        onMarked,
      }),
    );
    const lines = salvageLines(report, keepDoubtful, this.flags['key-format']);
    this.log(`${format(report.rows)} written to ${out}`);
    for (const line of lines) this.log(foldOnTerminal(line, FINDING_INDENT).join('\n'));
    const error = salvageError(report);
    if (error !== undefined) this.failWith(error);
    return report;
  }
}

/** @throws NokvError NOKV_INVALID if one directory is inside the other */
function mustBeApart(workdir: string, out: string): void {
  const between = [relative(resolve(workdir), resolve(out)), relative(resolve(out), resolve(workdir))];
  // On Windows, the path from one drive to another is absolute.
  if (between.every((path) => path.startsWith('..') || isAbsolute(path))) return;
  throw new NokvError('NOKV_INVALID', 'Cannot repair into the workdir itself', {
    hint: 'Choose a directory outside the workdir',
    details: { workdir, out },
  });
}
