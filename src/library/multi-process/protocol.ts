/**
 * The messages between the members of a shared database and its owner, and their limits. A frame (channel.ts) holds
 * whole messages, each of which begins with its kind. docs/internals/formats/members.md defines the bytes, and
 * base/features.ts lists the versions.
 */

import type { ByteReader } from '../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../base/bytes/byte-writer.js';
import { bool, bytes, type Codec, int, list, oneOf, optionalBytes, struct, text } from '../../base/bytes/schema.js';
import {
  ConflictError,
  type ConflictReason,
  errorFromPlain,
  errorToPlain,
  NokvError,
  type PlainError,
} from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { conflictOn } from '../../engine/shown-key.js';

/** The kinds of a member's messages. */
export const KIND_HELLO = 1;
export const KIND_WRITE = 2;
export const KIND_RESERVE = 3;
export const KIND_RELEASE = 4;
export const KIND_CALL = 5;

/** The kinds of the owner's messages. */
export const KIND_WELCOME = 1;
export const KIND_REFUSAL = 2;
export const KIND_RESULT = 3;
export const KIND_FAILURE = 4;
export const KIND_RANK = 5;
export const KIND_BLOCKING = 6;
export const KIND_HEARTBEAT = 7;
export const KIND_PROGRESS = 8;
export const KIND_VISIBLE = 9;

/**
 * The flags of a write. An urgent write passes the stalled writes of its member, and a renewal also passes all
 * reservations.
 */
export const FLAG_DISK = 1;
export const FLAG_URGENT = 2;
export const FLAG_RENEWAL = 4;
export const FLAG_VALIDATED = 8;
export const FLAG_MAY_RETRY = 16;
/** The operations are the rows of a call group (call-groups.ts), from which the owner derives the batch. */
export const FLAG_CALL_GROUP = 32;
/** The call group is one mixed batch, which takes effect entirely or not at all. */
export const FLAG_ATOMIC = 64;
/** The write has the durability DEFERRED (base/arguments/checks.ts). An owner of 0.10.0 gets FLAG_DISK. */
export const FLAG_DEFERRED = 128;

/** The size limit of one request. It fits the largest value. */
export const REQUEST_BYTES_MAX = 576 * MIB;
/** The limit on the operations of one request, plus the keys and ranges that it asks the owner to validate. */
export const REQUEST_ITEMS_MAX = 2_000_000;
/** The limit on the watches of one member. */
export const WATCHES_MAX = 4096;
/** The limit on the unanswered writes of one member. Each of them has its own slot for a receipt. */
export const SLOTS_MAX = 4096;

/** A member gives up on a request when no owner has sent anything for this long. */
export const SILENCE_MS_MAX = 30_000;
export const HEARTBEAT_MS = 2000;

/** Returns the error for a malformed message. It closes that connection, and has no other effect. */
export function violation(reason: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot understand another process of the database: ${reason}`, {
    hint: 'Check that only nokv uses the socket LOCK.owner in the workdir',
    details: { reason },
  });
}

/** The hint of the refusal between a member and an owner that have no protocol version in common. */
export const UPGRADE_HINT =
  'Only consecutive releases can share a database. Upgrade its processes one release at a time, or stop all of them ' +
  'and start them with the newer release';

/** Encodes plain data as JSON text. The decoder does not check its shape. */
export function json<T>(): Codec<T> {
  return {
    write: (writer, value) => writer.text(JSON.stringify(value) ?? ''),
    read(reader) {
      const source = reader.text();
      try {
        return (source === '' ? undefined : JSON.parse(source)) as T;
      } catch {
        reader.ok = false;
        return undefined as T;
      }
    },
  };
}

/**
 * The first message of a member. It follows the member's range of versions, which every later version sends in the same
 * way.
 */
export interface Hello {
  /** The random id of the member, in 16 hexadecimal digits. */
  readonly member: string;
  /** The wall time at which the member opened the database. The oldest member is the first to take over. */
  readonly sinceMs: number;
  /** The options that change the workdir itself, as far as the member has given them. */
  readonly settings: {
    readonly upgradeFormat?: boolean | undefined;
    readonly changeHistoryMs?: number | undefined;
    readonly changeHistoryBytes?: number | undefined;
    /**
     * True if the member has a key. Without it, the member could never read an encrypted workdir, and must not change
     * one.
     */
    readonly encrypted?: true | undefined;
  };
}

export const HELLO = struct<Hello>({ member: text, sinceMs: int, settings: json() });

/** A stored receipt (receipts.ts), with the sequence number of its row. */
export interface StoredReceipt {
  readonly seq: number;
  readonly value: Uint8Array;
}

export interface Welcome {
  readonly version: number;
  /** The owner's process id, for the log. */
  readonly pid: number;
  /** The id of the member that has started the owner. */
  readonly host: string;
  /** True if the owner has created the database. */
  readonly isNew: boolean;
  /** The identity of the database, and its visible sequence number. */
  readonly identity: string;
  readonly seq: number;
  /** The owner's options, each as the text of `optionText`. */
  readonly options: Readonly<Record<string, string>>;
  readonly receipts: readonly StoredReceipt[];
}

export const WELCOME = struct<Welcome>({
  version: int,
  pid: int,
  host: text,
  isNew: bool,
  identity: text,
  seq: int,
  options: json(),
  receipts: list(struct<StoredReceipt>({ seq: int, value: bytes })),
});

/** A conflict as plain data, which is much cheaper to create than an error. `key` is the user key. */
export interface Conflict {
  readonly reason: ConflictReason;
  readonly key: Uint8Array | undefined;
  readonly startTs: number;
  readonly conflictTs: number;
}

const CONFLICT = struct<Conflict>({
  reason: oneOf<ConflictReason>(['condition', 'write', 'read', 'range', 'version', 'history']),
  key: optionalBytes,
  startTs: int,
  conflictTs: int,
});
const PLAIN_ERROR = json<PlainError>();

export function writeConflict(writer: ByteWriter, conflict: Conflict): void {
  bool.write(writer, true);
  CONFLICT.write(writer, conflict);
}

/** Writes why a request has failed. Only the error of a bug keeps the owner's stack. */
export function writeFailure(writer: ByteWriter, error: unknown): void {
  if (error instanceof ConflictError) {
    writeConflict(writer, { ...(error.details as unknown as Conflict), key: error.storedKey });
    return;
  }
  const plain = errorToPlain(error);
  bool.write(writer, false);
  PLAIN_ERROR.write(writer, plain.nokv === undefined ? plain : { ...plain, stack: '' });
}

/** Reads what `writeFailure` or `writeConflict` has written. @throws NokvError NOKV_REFUSED if it is malformed */
export function readFailure(reader: ByteReader): Error {
  if (reader.bool()) {
    const { key, ...details } = CONFLICT.read(reader);
    if (reader.ok) return conflictOn(key, details);
  } else {
    const plain = PLAIN_ERROR.read(reader) as PlainError | undefined;
    if (typeof plain?.message === 'string') return errorFromPlain(plain);
  }
  throw violation('a malformed error');
}

/** Returns a text that is equal for equal values of an option, whatever class its bytes have. */
export function optionText(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, part: unknown) {
    const given = this[name];
    return ArrayBuffer.isView(given) ? [...(given as Uint8Array)] : part;
  });
}
