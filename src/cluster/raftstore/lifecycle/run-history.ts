/**
 * The runs of a workdir. Each open begins a run with a random id, and records where the Raft log ended in the previous
 * run. A copy of the workdir lacks the later runs and the later part of the log, so a backup can tell it from the
 * original (cluster-backup/store-witness.ts).
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import type { Clock } from '../../../base/env.js';
import { CorruptionError } from '../../../base/errors.js';
import type { LogPosition } from '../../../base/record-log/record-log.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import { STORE_RUNS } from '../../rpc/messages/follow-codec.js';
import type { StoreRun, StoreRuns } from '../../rpc/messages/follow.js';

const FORMAT = 1;
/** The number of runs that a workdir remembers. */
const RUNS_MAX = 128;
/** This many hexadecimal digits fit into a safe integer. */
const ID_DIGITS = 13;

type Log = Pick<RaftLogStore, 'openId' | 'previousEnd' | 'lastingPosition'>;

const runOf = (id: number, { fileNumber, bytes }: LogPosition): StoreRun => ({
  id,
  segment: fileNumber,
  bytes,
});

export class RunHistory {
  readonly #log: Log;
  readonly #id: number;
  readonly #earlier: StoreRuns;

  /**
   * Begins a run. `row` is the `row` of the previous run, if the workdir has one. The caller must store the new row
   * before the store serves.
   * @throws FormatError, CorruptionError
   */
  constructor(clock: Clock, storeId: number, log: Log, row: Uint8Array | undefined, file: string) {
    this.#log = log;
    this.#id = Number.parseInt(log.openId.slice(0, ID_DIGITS), 16);
    const { previousEnd } = log;
    if (previousEnd === undefined || row === undefined) {
      // A workdir that has a log but no runs was written by an earlier release, and may be a copy of any age.
      const createdMs = previousEnd === undefined ? Math.max(1, Math.floor(clock.nowMs())) : 0;
      this.#earlier = { storeId, createdMs, runs: [] };
      return;
    }
    const { createdMs, runs } = decodeRow(row, file);
    const ended = runs.map((run, i) => (i === runs.length - 1 ? runOf(run.id, previousEnd) : run));
    this.#earlier = { storeId, createdMs, runs: ended.slice(1 - RUNS_MAX) };
  }

  /** The runs up to the present position of the log. */
  get report(): StoreRuns {
    const present = runOf(this.#id, this.#log.lastingPosition);
    return { ...this.#earlier, runs: [...this.#earlier.runs, present] };
  }

  get row(): Uint8Array {
    const writer = new ByteWriter();
    writer.u8(FORMAT);
    STORE_RUNS.write(writer, this.report);
    return writer.copy();
  }
}

function decodeRow(bytes: Uint8Array, file: string): StoreRuns {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, file);
  const runs = STORE_RUNS.read(reader);
  if (!reader.isDone) throw new CorruptionError('runs row does not decode', { file, offset: 0 });
  return runs;
}
