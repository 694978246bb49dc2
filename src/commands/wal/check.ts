import { string } from '@oclif/core/args';
import { formatBytes, formatCount } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { optionalWorkdirFlag } from '../../cli/flags/common-flags.js';
import { requireWorkdir } from '../../cli/flags/one-of.js';
import { right } from '../../cli/format/table.js';
import { checkLogFile, checkLogs } from '../../tools/diagnose/inspect/workdir.js';

type Report = ReturnType<typeof checkLogs>;

export default class WalCheck extends InspectingCommand<typeof WalCheck> {
  static override summary = 'Verify every record of the write-ahead logs.';
  static override description =
    'The command checks a workdir or one segment FILE. A torn tail is the normal result of a crash, and the next open truncates ' +
    'it. Exits with status 6 if it finds corruption.';
  static override examples = [
    '<%= config.bin %> wal check --workdir ./data',
    '<%= config.bin %> wal check ./data/00007.wal --json',
  ];
  static override args = { file: string({ description: 'a log segment' }) };
  static override flags = { workdir: optionalWorkdirFlag };

  override async run(): Promise<Report> {
    const { file } = this.args;
    const report = file === undefined ? checkLogs(requireWorkdir(this.flags.workdir)) : checkLogFile(file);
    if (report.segments.length === 0) {
      await this.explainEmpty('The write-ahead log has no segments.', report.findings);
    } else {
      await this.#list(report);
    }
    await this.showFindings(report.findings);
    return report;
  }

  async #list(report: Report): Promise<void> {
    await this.table(
      [
        right('SEGMENT'),
        right('SIZE'),
        right('VALID'),
        right('TORN'),
        right('RECORDS'),
        right('ENTRIES'),
        right('MAX SEQ'),
        'STATE',
      ],
      report.segments.map((wal) => [
        wal.file_number,
        formatBytes(wal.bytes),
        formatBytes(wal.valid_bytes),
        formatBytes(wal.torn_bytes),
        formatCount(wal.records.reduce((sum, { records }) => sum + records, 0)),
        formatCount(wal.entries),
        formatCount(wal.max_seq),
        wal.is_sealed ? 'sealed' : 'open',
      ]),
    );
  }
}
