/**
 * What a command answers, before it is written in RESP2 or RESP3 (resp-writer.ts).
 *
 *   Uint8Array, string      bulk string (a string as its UTF-8 bytes)
 *   BorrowedBytes           bulk string in memory that the backend owns
 *   number, bigint          integer
 *   null                    nil
 *   boolean                 RESP3 boolean; RESP2 1 or 0
 *   readonly Reply[]        array
 *   BulkArray               array of bulk strings that lie packed in a few buffers
 *   SimpleString            +OK and the like
 *   VerbatimText            text for people: RESP3 verbatim string; RESP2 bulk string
 *   RedisError              an error; thrown or returned, which is the same
 *   ReplyMap                RESP3 map; RESP2 flat array of names and values
 *   ReplySet                RESP3 set; RESP2 array
 *   Double                  RESP3 double; RESP2 bulk string
 *   Pushes                  several replies in a row; arrays among them are RESP3 pushes
 *   BigNumber               RESP3 big number; RESP2 bulk string
 *   NIL_ARRAY               RESP2 "*-1"; RESP3 nil
 *
 * A reply belongs to the writer from the moment it is returned: bytes in it must not change any more.
 */

import { detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { formatShortest } from './float-text.js';

export type Reply =
  | Uint8Array
  | BorrowedBytes
  | string
  | number
  | bigint
  | null
  | boolean
  | readonly Reply[]
  | BulkArray
  | SimpleString
  | VerbatimText
  | RedisError
  | ReplyMap
  | ReplySet
  | Pushes
  | Double
  | BigNumber
  | typeof NIL_ARRAY;

/**
 * A reference to bytes in the backend's memory. The backend reuses one such object, so it is valid only until the next
 * call to the backend. A caller that writes the reply later, or combines it with other replies, must copy it with
 * `kept`.
 */
export class BorrowedBytes {
  bytes = EMPTY_BYTES;
  start = 0;
  length = 0;
}

export function kept(reply: Reply): Reply {
  if (!(reply instanceof BorrowedBytes)) return reply;
  return detach(reply.bytes, reply.start, reply.length);
}

export interface BulkSink {
  writeBytes(bytes: Uint8Array, start: number, length: number): void;
}

export class BulkArray {
  /**
   * `writeTo` gives exactly `length` strings. It may be called after the command, so it reads nothing from the store.
   */
  constructor(
    readonly length: number,
    /** The approximate memory that the array holds. */
    readonly heldBytes: number,
    readonly writeTo: (sink: BulkSink) => void,
  ) {}

  toArray(): Uint8Array[] {
    const items: Uint8Array[] = [];
    this.writeTo({
      writeBytes: (bytes, start, length) => items.push(bytes.subarray(start, start + length)),
    });
    return items;
  }
}

/** The start of an aggregate whose items follow separately. The length of a map counts its pairs. */
export interface ReplyHeader {
  readonly type: 'array' | 'set' | 'map';
  readonly length: number;
}

/** A piece of a reply that is sent while it is being read. The names and values of a map are separate items. */
export interface ReplyPart {
  readonly header: ReplyHeader | undefined;
  readonly items: readonly Reply[] | BulkArray;
}

/** A status line; holds no CR or LF. */
export class SimpleString {
  constructor(readonly text: string) {}
}

export class VerbatimText {
  /** `format`: three letters. */
  constructor(
    readonly text: string,
    readonly format = 'txt',
  ) {}
}

/**
 * An error as the client sees it. The text begins with its code in capitals ("ERR ...", "WRONGTYPE ..."), as Redis
 * words it, and holds no CR or LF. Expected outcomes, so without a stack.
 */
export class RedisError {
  constructor(readonly text: string) {}
}

/**
 * Thrown when a command fails after it has written. It rolls back the whole closure, including an enclosing transaction
 * or script.
 */
export class AbortedError extends Error {
  constructor(readonly reply: RedisError) {
    super(reply.text);
  }
}

export class ReplyMap {
  constructor(readonly entries: readonly (readonly [Reply, Reply])[]) {}
}

export class ReplySet {
  constructor(readonly members: readonly Reply[]) {}
}

/** Several frames that are sent in a row. Data commands never return this type. */
export class Pushes {
  constructor(readonly frames: Reply[]) {}
}

export class Double {
  readonly #text: string | undefined;

  /** `text` overrides the default, which is the shortest exact form. */
  constructor(
    readonly value: number,
    text?: string,
  ) {
    this.#text = text;
  }

  get text(): string {
    return this.#text ?? formatShortest(this.value);
  }
}

export class BigNumber {
  constructor(readonly digits: string) {}
}

export const NIL_ARRAY = Symbol('nil array');

export const OK = new SimpleString('OK');
export const QUEUED = new SimpleString('QUEUED');
export const PONG = new SimpleString('PONG');
