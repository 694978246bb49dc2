import { string } from '@oclif/core/args';
import { formatBytes, formatCount } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { keyFormatFlag, optionalWorkdirFlag } from '../../cli/flags/common-flags.js';
import { requireWorkdir } from '../../cli/flags/one-of.js';
import { formatRange } from '../../cli/format/key-format.js';
import { right } from '../../cli/format/table.js';
import { tableFacts } from '../../cli/reports/table-facts.js';
import { readTableFile, readTables } from '../../tools/diagnose/inspect/workdir.js';

type Report = Awaited<ReturnType<typeof readTables>>;
type Table = Report['tables'][number];

export default class SstInspect extends InspectingCommand<typeof SstInspect> {
  static override summary = 'Print the properties of SST files.';
  static override description =
    'For one FILE, the command prints all properties. For a --workdir, it prints one line per table. It reads every data block and ' +
    'verifies its checksum.';
  static override examples = [
    '<%= config.bin %> sst inspect ./data/00012.sst',
    '<%= config.bin %> sst inspect --workdir ./data --json',
  ];
  static override args = { file: string({ description: 'an SST file' }) };
  static override flags = { workdir: optionalWorkdirFlag, 'key-format': keyFormatFlag() };

  override async run(): Promise<Report> {
    const { file } = this.args;
    const { workdir } = this.flags;
    const report = await this.withProgress({ label: 'Reading' }, (onProgress) => {
      const options = { signal: this.signal, onProgress };
      return file === undefined ? readTables(requireWorkdir(workdir), options) : readTableFile(file, options);
    });
    if (file !== undefined) {
      for (const table of report.tables) await this.#describe(table);
    } else if (report.tables.length === 0) {
      await this.explainEmpty('The workdir has no readable SST files.', report.findings);
    } else {
      await this.#list(report.tables);
    }
    await this.showFindings(report.findings, this.flags['key-format']);
    return report;
  }

  #keys(table: Table): string {
    return formatRange(table.key_range, this.flags['key-format'], process.stdout.isTTY);
  }

  async #list(tables: readonly Table[]): Promise<void> {
    await this.table(
      ['LEVEL', right('FILE'), right('SIZE'), right('ENTRIES'), right('DELETES'), right('SEQ'), 'KEYS'],
      tables.map((table) => [
        `L${table.level ?? '-'}`,
        table.file_number,
        formatBytes(table.bytes),
        formatCount(table.entries),
        formatCount(table.tombstones),
        `${table.min_seq}..${table.max_seq}`,
        this.#keys(table) + (table.seq_base === null ? '' : ', ingested'),
      ]),
    );
  }

  async #describe(table: Table): Promise<void> {
    for (const [label, text] of tableFacts(table, this.#keys(table))) await this.text(`${label.padEnd(18)} ${text}`);
  }
}
