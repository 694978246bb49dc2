import { string } from '@oclif/core/args';
import { integer } from '@oclif/core/flags';
import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { keyFormatFlag, optionalWorkdirFlag, valueFormatFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { requireWorkdir } from '../../cli/flags/one-of.js';
import { checkJsonBytes } from '../../cli/format/json-limit.js';
import { entryPieces, jsonBytesOf } from '../../cli/reports/dumped-entry.js';
import { dumpLogFile, dumpLogs } from '../../tools/diagnose/inspect/workdir.js';

type Dump = ReturnType<typeof dumpLogs>;
type DumpedRecord = Dump['records'] extends Iterable<infer Item> ? Item : never;

const JSON_HINT = 'Omit --json, or give --keys-only';

export default class WalDump extends InspectingCommand<typeof WalDump> {
  static override summary = 'Print every record of the write-ahead logs, with its entries.';
  static override description =
    'The command reads a workdir or one segment FILE, up to the first invalid record. With --json, each line is one record, and ' +
    'the last line is {"end":true}.';
  static override examples = [
    '<%= config.bin %> wal dump --workdir ./data --limit 10',
    '<%= config.bin %> wal dump ./data/00007.wal --keys-only --json',
  ];
  static override args = { file: string({ description: 'a log segment' }) };
  static override flags = {
    workdir: optionalWorkdirFlag,
    limit: integer({
      description: 'maximum number of records (default: all)',
      env: 'NOKV_DUMP_LIMIT',
      min: 0,
    }),
    'keys-only': toggle({ description: 'do not print values', env: 'NOKV_KEYS_ONLY' }),
    'key-format': keyFormatFlag(),
    'value-format': valueFormatFlag(),
  };

  override async run(): Promise<void> {
    const { flags, signal } = this;
    const { file } = this.args;
    const isKeyOnly = flags['keys-only'];
    const dump = file === undefined ? dumpLogs(requireWorkdir(flags.workdir), isKeyOnly) : dumpLogFile(file, isKeyOnly);
    const limit = flags.limit ?? Number.POSITIVE_INFINITY;
    let records = 0;
    for (const record of dump.records) {
      if (records === limit) break;
      signal.throwIfAborted();
      if (!(await this.#print(record))) return;
      records++;
    }
    const isEmpty = records === 0 && limit > 0 && dump.findings.length === 0;
    if (isEmpty && !this.jsonEnabled()) this.note('The write-ahead log has no records.');
    await this.showFindings(dump.findings, flags['key-format']);
    if (this.jsonEnabled()) await this.jsonLine({ end: true, records, findings: dump.findings });
  }

  /** Resolves to false once the reader has closed the pipe. */
  async #print(record: DumpedRecord): Promise<boolean> {
    if (this.jsonEnabled()) {
      const bytes = record.entries.reduce((sum, entry) => sum + jsonBytesOf(entry), 0);
      checkJsonBytes(bytes, JSON_HINT);
      return this.jsonLine(record);
    }
    const { flags, output } = this;
    const format = {
      key: flags['key-format'],
      value: flags['value-format'],
      isTerminal: process.stdout.isTTY,
    };
    let isRead = await output.line(
      `${record.file_number} @${record.offset} ${record.type} ${record.bytes} bytes, ` +
        `${formatCountOf(record.entries.length, 'entry', 'entries')}, synced through ${record.synced_through}`,
    );
    for (const entry of record.entries) isRead = await output.linePieces(indented(entryPieces(entry, format)));
    return isRead;
  }
}

function* indented(pieces: Iterable<string>): Generator<string, void, void> {
  yield '  ';
  yield* pieces;
}
