import { string } from '@oclif/core/args';
import { integer, option } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { InspectingCommand } from '../cli/command/inspecting-command.js';
import { keyFormatFlag, workdirFlag } from '../cli/flags/common-flags.js';
import { formatKey, parseKey } from '../cli/format/key-format.js';
import { clusterLines, familyLine, VERSION_COLUMNS, versionCells } from '../cli/reports/found-key-text.js';
import type { FoundKey } from '../tools/diagnose/inspect/find-key.js';

export default class Find extends InspectingCommand<typeof Find> {
  static override summary = 'Show every stored version of a key.';
  static override description =
    'The command searches the logs, tables and value log. For each version, newest first, it shows where the version is stored, ' +
    'how it got there, and what shadows it. On a cluster node it also shows the region, any lock, and the Raft log entries of the ' +
    'key.\n\n' +
    'It only reads, so the workdir may be in use, crashed or corrupt. It exits with status 3 if it finds nothing, and 6 if ' +
    'something is unreadable. See docs/operations/find.md.';
  static override examples = [
    '<%= config.bin %> find user:42 --workdir ./data',
    '<%= config.bin %> find 00ff --key-format hex --workdir ./data --json',
  ];
  static override args = { key: string({ description: 'the key', required: true }) };
  static override flags = {
    workdir: workdirFlag,
    'key-format': keyFormatFlag(),
    'column-family': option({
      description: 'column family (default: all that contain the key)',
      env: 'NOKV_COLUMN_FAMILY',
      options: ['default', 'lock', 'write'] as const,
    })(),
    limit: integer({
      description: 'maximum number of versions per column family',
      env: 'NOKV_VERSION_LIMIT',
      min: 1,
      default: 1000,
    }),
  };

  override async run(): Promise<FoundKey> {
    const { workdir, limit, 'key-format': format, 'column-family': family } = this.flags;
    const key = parseKey(this.args.key, format);
    const { findKey } = await import('../tools/diagnose/inspect/find-key.js');
    const found = await findKey(workdir, key, family, limit);
    const shown = formatKey(key, format, process.stdout.isTTY);
    for (const [i, one] of found.families.entries()) {
      if (i > 0) await this.text('');
      await this.text(familyLine(one, shown));
      if (one.versions.length > 0) {
        await this.table(
          VERSION_COLUMNS,
          one.versions.map((version) => versionCells(version, format)),
        );
      }
      if (one.versions_left_out > 0) {
        await this.text(`${one.versions_left_out} older ones are left out: --limit`);
      }
    }
    const { cluster, not_searched: notSearched, findings } = found;
    if (cluster !== null) {
      if (found.families.length > 0) await this.text('');
      for (const line of clusterLines(cluster, format)) await this.text(line);
    }
    for (const what of notSearched) await this.text(`not searched: ${what}`);
    await this.showFindings(findings, format);
    if (!hasAnyTrace(found) && findings.every(({ kind }) => HARMLESS.includes(kind))) {
      const details = { key: shown };
      this.failWith(new NokvError('NOKV_NOT_FOUND', 'No version of the key is stored', { details }));
    }
    return found;
  }
}

/** Kinds of findings that cannot hide a version of the key. */
const HARMLESS = ['tail', 'orphan', 'foreign', 'key'];

function hasAnyTrace({ families, cluster }: FoundKey): boolean {
  return families.length + (cluster?.locks.length ?? 0) + (cluster?.raft_log.length ?? 0) > 0;
}
