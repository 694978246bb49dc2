/** Dumps the records of a Raft log as plain data. It only reads, and works while a node is writing the log. */

import { RAFT_DIRECTORY } from '../../../base/record-log/raft-log-files.js';
import { runSliced } from '../../../base/time/sliced-work.js';
import { unlockWorkdir } from '../../../engine/unlock-workdir.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { type LogPart, PART_NAMES } from '../../../raft/log/log-record.js';
import { replayInSlices } from '../../../raft/log/log-replay.js';

export interface DumpedPart {
  readonly part: string;
  readonly region: number;
  readonly term: number | null;
  readonly vote: number | null;
  readonly committed: number | null;
  /** The first and last index of the part's entries, or null if it has none. */
  readonly first_index: number | null;
  readonly last_index: number | null;
  readonly entry_bytes: number;
  /** For truncate, reset and state parts: the index after which the log begins. */
  readonly begins_behind: number | null;
}

export interface DumpedRaftRecord {
  readonly segment: number;
  readonly offset: number;
  readonly parts: readonly DumpedPart[];
}

/** @throws CorruptionError, FormatError, IoError */
export async function dumpRaftLog(workdir: string): Promise<readonly DumpedRaftRecord[]> {
  const { fs, host, clock } = unlockWorkdir(createNodeEnv({ keepAccessTimes: true }), workdir);
  const records: DumpedRaftRecord[] = [];
  const replay = replayInSlices(fs, fs.join(workdir, RAFT_DIRECTORY), {
    bootId: host.bootId,
    synced: undefined,
    onRecord: (segment, offset, parts) => {
      records.push({ segment, offset, parts: parts.map(dumped) });
    },
  });
  await runSliced(replay, clock, {});
  return records;
}

function dumped({ kind, regionId, hardState, entries, index }: LogPart): DumpedPart {
  const indexes = entries.map(({ entry }) => entry.index);
  const part = PART_NAMES[kind] ?? String(kind);
  return {
    part,
    region: regionId,
    term: hardState?.term ?? null,
    vote: hardState?.vote ?? null,
    committed: hardState?.commit ?? null,
    first_index: indexes[0] ?? null,
    last_index: indexes.at(-1) ?? null,
    entry_bytes: entries.reduce((sum, { entry }) => sum + entry.data.length, 0),
    begins_behind: ['truncate', 'reset', 'state'].includes(part) ? index : null,
  };
}
