/** Messages on their way into the row of this gateway. One write is under way at a time, while the next one fills. */
import { MIB } from '../../../base/limits.js';
import type { Message } from '../../relay.js';
import type { RelayHost } from './follower.js';
import { encodedBytesOf, encodeMessageRow, MESSAGE_ROWS } from './message-row.js';

/** Of one write; a single message may have more. */
const WRITE_BYTES = MIB;
/** Longer than the cluster keeps changes, so that a late reader finds all of them or an error. */
const ROW_TTL_MS = 15 * 60_000;

interface Parcel {
  readonly messages: Message[];
  bytes: number;
}

export class Outbox {
  readonly #host: RelayHost;
  readonly #key: Uint8Array;
  #number: number;
  /** Not sent yet, and the last one. */
  #open: Parcel | undefined;
  /** Of the last parcel, while any is waiting or under way. */
  #last: Promise<void> | undefined;

  constructor(host: RelayHost, key: Uint8Array) {
    this.#host = host;
    this.#key = key;
    this.#number = 0;
    this.#open = undefined;
    this.#last = undefined;
  }

  /** As Relay.send. When a write fails, all that wait behind it fail with it. */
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
    await writeNote(this.#host, this.#key, value, ROW_TTL_MS);
  }
}

/** Writes a row that only gateways see. */
export async function writeNote(
  { calls }: RelayHost,
  key: Uint8Array,
  value: Uint8Array,
  ttlMs: number,
): Promise<void> {
  const { family } = MESSAGE_ROWS;
  const operations = [{ type: 'put', family, key, value, ttlMs, expiresAt: 0 }] as const;
  await calls.run('write', { kind: 'write', conditions: [], operations }, value.length);
}
