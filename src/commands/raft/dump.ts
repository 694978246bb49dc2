import { integer } from '@oclif/core/flags';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import type { DumpedPart } from '../../tools/diagnose/inspect/raft-dump.js';

export default class RaftDump extends InspectingCommand<typeof RaftDump> {
  static override summary = 'Print every record of the Raft log of a node.';
  static override description =
    'A record holds one batch of Raft writes: for each region its entries, term, vote and commit index. With --json, each line is ' +
    'one record, and the last line is {"end":true}. The command only reads, so the node may be running.';
  static override examples = [
    '<%= config.bin %> raft dump --workdir ./nokv-cluster/node-1/data',
    '<%= config.bin %> raft dump --workdir ./nokv-cluster/node-1/data --limit 10 --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    limit: integer({
      description: 'maximum number of records (default: all)',
      env: 'NOKV_DUMP_LIMIT',
      min: 0,
    }),
  };

  override async run(): Promise<void> {
    const { dumpRaftLog } = await import('../../tools/diagnose/inspect/raft-dump.js');
    const { workdir, limit } = this.flags;
    const all = await dumpRaftLog(workdir);
    if (all.length === 0 && !this.jsonEnabled()) {
      this.note(`There is no Raft record in ${workdir}. Only a cluster node has a Raft log.`);
    }
    const records = all.slice(0, limit);
    for (const record of records) {
      this.signal.throwIfAborted();
      const { segment, offset, parts } = record;
      const isRead = this.jsonEnabled()
        ? await this.jsonLine(record)
        : await this.output.line(`${segment} @${offset}  ${parts.map(textOf).join('; ')}`);
      if (!isRead) return;
    }
    if (this.jsonEnabled()) await this.jsonLine({ end: true, records: records.length });
  }
}

function textOf(part: DumpedPart): string {
  const words = [part.part, `region ${part.region}`];
  if (part.term !== null) words.push(`term ${part.term}`, `committed ${String(part.committed)}`);
  if (part.begins_behind !== null) words.push(`begins behind ${part.begins_behind}`);
  if (part.first_index !== null) {
    words.push(`entries ${part.first_index} to ${String(part.last_index)}, ${part.entry_bytes} bytes`);
  }
  return words.join(' ');
}
