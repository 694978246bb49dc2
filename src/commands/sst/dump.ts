import { string as stringArg } from '@oclif/core/args';
import { integer, string } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { columnFamilyFlag, keyFormatFlag, valueFormatFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { checkJsonBytes } from '../../cli/format/json-limit.js';
import { parseBound, parseKey } from '../../cli/format/key-format.js';
import { entryPieces, jsonBytesOf } from '../../cli/reports/dumped-entry.js';
import { dumpTable } from '../../tools/diagnose/inspect/workdir.js';

const JSON_HINT = 'Omit --json, or give --keys-only';

export default class SstDump extends InspectingCommand<typeof SstDump> {
  static override summary = 'Print every entry of an SST file, including tombstones.';
  static override description =
    'Each line is one version, in key order, with range deletes first. With --json, each line is an object, and the last line is ' +
    '{"end":true}. Corrupt blocks are skipped and listed, and the command then exits with status 6.';
  static override examples = [
    '<%= config.bin %> sst dump ./data/00012.sst --limit 10',
    '<%= config.bin %> sst dump ./data/00012.sst --from a --to b --keys-only --json',
  ];
  static override args = { file: stringArg({ description: 'an SST file', required: true }) };
  static readonly readsWorkdirFiles = true;
  static override flags = {
    from: string({ description: 'start of the key range, inclusive', env: 'NOKV_FROM_KEY' }),
    to: string({ description: 'end of the key range, exclusive', env: 'NOKV_TO_KEY' }),
    limit: integer({
      description: 'maximum number of entries (default: all)',
      env: 'NOKV_DUMP_LIMIT',
      min: 0,
    }),
    'keys-only': toggle({ description: 'do not print values', env: 'NOKV_KEYS_ONLY' }),
    'key-format': keyFormatFlag(),
    'value-format': valueFormatFlag(),
    'column-family': columnFamilyFlag(),
  };

  override async run(): Promise<void> {
    const { flags, signal } = this;
    const dump = dumpTable(this.args.file, {
      family: flags['column-family'],
      from: flags.from === undefined ? undefined : parseKey(flags.from, flags['key-format']),
      to: flags.to === undefined ? undefined : parseBound(flags.to, flags['key-format']),
      isKeyOnly: flags['keys-only'],
    });
    const limit = flags.limit ?? Number.POSITIVE_INFINITY;
    const format = {
      key: flags['key-format'],
      value: flags['value-format'],
      isTerminal: process.stdout.isTTY,
    };
    try {
      let entries = 0;
      for (const entry of dump.entries) {
        if (entries === limit) break;
        signal.throwIfAborted();
        if (this.jsonEnabled()) checkJsonBytes(jsonBytesOf(entry), JSON_HINT);
        const isRead = this.jsonEnabled()
          ? await this.jsonLine(entry)
          : await this.output.linePieces(entryPieces(entry, format));
        if (!isRead) return;
        entries++;
      }
      await this.showFindings(dump.findings, flags['key-format']);
      if (this.jsonEnabled()) {
        await this.jsonLine({ end: true, entries, findings: dump.findings });
      }
    } finally {
      dump.close();
    }
  }
}
