/**
 * Opens the database of a program as a member (`multiProcess`), and tells the model which sequence numbers the owner's
 * receipts take.
 */

import { decodeLogHeader, hasLogHeader, MAGIC_WAL, scanRecords } from '../../src/base/record-log/record-log.js';
import type { Db } from '../../src/engine/db.js';
import { entryKeyLength, entryKeyStart, entrySeq } from '../../src/engine/entry.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { isReceiptKey } from '../../src/engine/receipt-keys.js';
import { BatchScanner, WAL_BATCH } from '../../src/engine/wal/format.js';
import { openMember } from '../../src/library/embedded/member-db.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import type { SimEnv, SimEnvOptions } from '../../src/tools/sim/env/sim-env.js';
import { LocalMachine } from '../library/multi-process/local-machine.js';
import { SKIP_HOOKS } from './option-sets.js';

export class MemberProcess {
  readonly env: SimEnv;
  readonly #machine: LocalMachine;

  /** Adds the sequence number of every receipt that reaches a WAL segment to `receipts`. */
  constructor(seed: number, disk: MemFs | undefined, options: SimEnvOptions, receipts: Set<number>) {
    this.#machine = new LocalMachine(disk, options, seed);
    this.env = this.#machine.start().env;
    const { fs } = this.#machine;
    fs.onOperation = ({ op, path, offset }, when) => {
      if (op !== 'write' || when !== 'after' || !path.endsWith('.wal')) return;
      for (const seq of receiptsIn(fs.peek(path) ?? new Uint8Array(), path, offset)) receipts.add(seq);
    };
  }

  open(workdir: string, options: OpenOptions): Promise<Db> {
    return openMember({ ...this.env, simulation: SKIP_HOOKS }, workdir, {
      ...options,
      multiProcess: true,
    });
  }

  /** Stops the background jobs of the owner. */
  abandon(): void {
    for (const { executor } of this.#machine.owners) executor.abandon();
  }
}

/** Yields the sequence numbers of the receipts in the records that end after `offset`. */
function* receiptsIn(bytes: Uint8Array, path: string, offset: number): Generator<number> {
  if (!hasLogHeader(bytes, bytes.length, MAGIC_WAL)) return;
  const header = decodeLogHeader(bytes, bytes.length, MAGIC_WAL, path);
  const records = scanRecords(bytes, bytes.length, header);
  const { view } = records;
  const batch = new BatchScanner(path, view);
  while (records.next()) {
    if (records.type !== WAL_BATCH || records.end <= offset) continue;
    batch.reset(records.payloadStart, records.payloadLength);
    while (batch.next()) {
      if (isReceiptKey(bytes, entryKeyStart(view, batch.at), entryKeyLength(view, batch.at))) {
        yield entrySeq(view, batch.at);
      }
    }
  }
}
