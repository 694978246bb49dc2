/** The PD members that a store has learned, as a row of the system family (docs/internals/formats/cluster-rows.md). */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { equalBytes } from '../../base/bytes/bytes.js';
import { checkRowFormat } from '../../base/bytes/format-byte.js';
import type { Log } from '../../base/env.js';
import { CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import type { MemberMemory } from '../../cluster/pd/link/pd-members.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import { PD_MEMBERS_KEY } from '../../cluster/raftstore/region/store-rows.js';
import { systemPut } from '../../cluster/raftstore/system-rows.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';

const FORMAT = 1;

export class PdMembersRow implements MemberMemory {
  readonly #opened: Pick<OpenedStore, 'db' | 'cluster'>;
  readonly #log: Log;
  /**
   * The configured addresses, which the row records too. An operator who changes them may be moving the store to a
   * rebuilt PD, so the members that were learned under other addresses are ignored. A store must never take timestamps
   * from two PDs.
   */
  readonly #configured: string;
  /** The row as it is stored or being stored. Empty if that is unknown. */
  #stored: Uint8Array;

  constructor(opened: Pick<OpenedStore, 'db' | 'cluster'>, log: Log, configured: readonly string[]) {
    this.#opened = opened;
    this.#log = log;
    this.#configured = [...configured].sort().join(',');
    this.#stored = this.#encode([]);
  }

  /** The row is only a cache, so the store starts without it if it is unreadable. */
  load(): readonly StoreAddress[] {
    try {
      const bytes = this.#opened.db.reader.get(FAMILY_SYSTEM, PD_MEMBERS_KEY, 1);
      if (bytes === undefined) return [];
      this.#stored = Uint8Array.from(bytes);
      return this.#decode(bytes);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#log.write('warn', 'cannot read the members of the control plane', {
        message: error.message,
      });
      return [];
    }
  }

  save(members: readonly StoreAddress[]): void {
    const { db, cluster } = this.#opened;
    // A store without an identity may be connected to the PD of another cluster.
    if (cluster.record.identity === 0) return;
    const row = this.#encode(members);
    if (row.length === this.#stored.length && equalBytes(row, 0, this.#stored, 0, row.length)) return;
    this.#stored = row;
    cluster
      .serialize(async () => {
        await db.db.commit([systemPut(PD_MEMBERS_KEY, row)], 'disk');
      })
      .catch((error: unknown) => {
        this.#stored = new Uint8Array(0);
        if (hasCode(error, 'NOKV_CLOSED')) return;
        this.#log.write('warn', 'cannot store the members of the control plane', {
          message: String(error),
        });
      });
  }

  #encode(members: readonly StoreAddress[]): Uint8Array {
    const [writer, utf8] = [new ByteWriter(), new TextEncoder()];
    writer.u8(FORMAT);
    writer.sized(utf8.encode(this.#configured));
    writer.varint(members.length);
    for (const { storeId, address } of members) {
      writer.varint(storeId);
      writer.sized(utf8.encode(address));
    }
    return writer.copy();
  }

  /** @throws FormatError, CorruptionError */
  #decode(bytes: Uint8Array): readonly StoreAddress[] {
    const [reader, utf8] = [new ByteReader(bytes, 0, bytes.length), new TextDecoder()];
    const file = this.#opened.db.db.workdir;
    checkRowFormat(reader.u8(), FORMAT, file);
    const configured = utf8.decode(reader.sized());
    const members: StoreAddress[] = [];
    for (let left = reader.read(); left > 0 && reader.ok; left--) {
      members.push({ storeId: reader.read(), address: utf8.decode(reader.sized()) });
    }
    if (!reader.isDone) throw new CorruptionError('PD members row does not decode', { file, offset: 0 });
    return configured === this.#configured ? members : [];
  }
}
