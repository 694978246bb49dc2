/**
 * Writes published messages to this gateway's message row. One write is in flight at a time, while the next one
 * collects messages.
 */

import { MIB } from '../../../base/limits.js';
import type { Message } from '../../relay.js';
import { encodedBytesOf, encodeMessageRow, MESSAGE_ROWS } from './message-row.js';
import type { RelayHost } from './subscriber.js';

/** The size limit of one write. A single message may exceed it. */
const WRITE_BYTES = MIB;
/**
 * Compaction keeps an expired row until the safe point has passed it, so a lagging reader gets either all changes or an
 * error.
 */
const ROW_TTL_MS = 15 * 60_000;

interface Parcel {
  readonly messages: Message[];
  bytes: number;
}

export class Outbox {
  readonly #host: RelayHost;
  readonly #key: Uint8Array;
  #number = 0;
  /** The last parcel, while it has not been sent and still accepts messages. */
  #open: Parcel | undefined = undefined;
  /** The completion of the last parcel's write, while any parcel is queued or in flight. */
  #last: Promise<void> | undefined = undefined;

  constructor(host: RelayHost, key: Uint8Array) {
    this.#host = host;
    this.#key = key;
  }

  /** Implements `Relay.send`. If a write fails, all writes that are queued behind it fail too. */
  send(messages: readonly Message[]): Promise<void> {
    for (const message of messages) {
      const bytes = encodedBytesOf(message);
      if (this.#open === undefined || this.#open.bytes + bytes > WRITE_BYTES) {
        this.#open = this.#newParcel();
      }
      this.#open.messages.push(message);
      this.#open.bytes += bytes;
    }
    return this.#last ?? Promise.resolve();
  }

  async settled(): Promise<void> {
    await this.#last?.catch(() => undefined);
  }

  #newParcel(): Parcel {
    const written = (this.#last ?? this.#host.clock.nextTurn())
      .finally(() => {
        if (this.#open === parcel) this.#open = undefined;
      })
      .then(() => this.#write(parcel.messages))
      .finally(() => {
        if (this.#last === written) this.#last = undefined;
      });
    const parcel: Parcel = { messages: [], bytes: 0 };
    this.#last = written;
    return parcel;
  }

  async #write(messages: readonly Message[]): Promise<void> {
    const value = encodeMessageRow({ number: ++this.#number, messages });
    await writeInternalRow(this.#host, this.#key, value, ROW_TTL_MS);
  }
}

/** Writes a row in the internal column family, which Redis clients cannot see. */
export async function writeInternalRow(
  { calls }: RelayHost,
  key: Uint8Array,
  value: Uint8Array,
  ttlMs: number,
): Promise<void> {
  const { family } = MESSAGE_ROWS;
  const operations = [{ type: 'put', family, key, value, ttlMs, expiresAt: 0 }] as const;
  await calls.run('write', { kind: 'write', conditions: [], operations }, value.length);
}
