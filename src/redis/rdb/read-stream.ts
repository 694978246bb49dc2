/**
 * Parses a stream of RDB: nodes, state, groups. Each revision adds fields:
 *
 *   2  Redis 7.0  first id, greatest deleted id, counts of added and of read entries
 *   3  Redis 7.2  when a consumer last got an entry
 *   4  Redis 8.6  recent ids of idempotent producers; not kept here
 *   5  Redis 8.8  pending entries without a consumer
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import { clamp } from '../arguments/data-arguments.js';
import { NEVER_ACTIVE } from '../types/stream/consumers.js';
import { check, STREAM_ID_BYTES } from './format.js';
import {
  type RawId,
  rawId,
  type StreamConsumerItem,
  type StreamItem,
  type StreamPendingItem,
  type StreamStateItem,
  type Unsupported,
} from './items.js';
import { counted, type Parser, type RdbInput, repeated } from './rdb-input.js';
import { RdbOutput } from './rdb-output.js';
import { readStreamNode } from './stream-node.js';

type Found = StreamItem | Unsupported;

const ZERO_ID = rawId(0, 0);
const BAD_PENDING = 'the pending entries of a stream are damaged';

/** @throws RdbError */
export function* readStream(input: RdbInput, revision: number): Parser<Found> {
  const ids = new Ascending(ZERO_ID);
  let length = 0;
  yield* repeated(input, function* () {
    const node = yield* input.whole(() => [input.string(), input.string()] as const);
    for (const entry of readStreamNode(...node)) {
      ids.add(entry.id);
      length++;
      yield entry;
    }
  });
  const state = yield* input.whole(() => readState(input, revision, length));
  check(state.lastId.compare(ids.last ?? ZERO_ID) >= 0, 'a stream has entries after its last id');
  yield state;
  const groups = new Ascending();
  yield* repeated(input, () => readGroup(input, revision, groups));
  if (revision >= 4) yield* skipProducers(input);
}

function readId(input: RdbInput): RawId {
  return rawId(input.number(), input.number());
}

function readTime(input: RdbInput, min = 0): number {
  return Math.max(min, Math.min(clamp(input.signed(8)), Number.MAX_SAFE_INTEGER - 1));
}

function readCounter(input: RdbInput, min: bigint): bigint {
  const value = BigInt.asIntN(64, BigInt(input.number()));
  check(value >= min, 'a counter of a stream is damaged');
  return value;
}

function readState(input: RdbInput, revision: number, length: number): StreamStateItem {
  check(input.length() === length, 'the length of a stream is wrong');
  const state = { type: 'stream', part: 'state', lastId: readId(input) } as const;
  if (revision < 2) return { ...state, maxDeletedId: ZERO_ID, entriesAdded: BigInt(length) };
  readId(input); // of the first entry
  return { ...state, maxDeletedId: readId(input), entriesAdded: readCounter(input, 0n) };
}

function* readGroup(input: RdbInput, revision: number, groups: Ascending): Parser<Found> {
  const group = groups.add(yield* input.whole(() => input.string()));
  const lastId = yield* input.whole(() => readId(input));
  const entriesRead = revision < 2 ? undefined : yield* input.whole(() => readCounter(input, -1n));
  yield { type: 'stream', part: 'group', name: group, lastId, entriesRead };
  const pending = new PendingEntries();
  const readRawId = (): RawId => input.raw(STREAM_ID_BYTES);
  yield* repeated(input, () => input.whole(() => pending.add(readRawId(), readTime(input), readCounter(input, 0n))));
  const names = new Ascending();
  yield* repeated<Found>(input, function* () {
    const name = names.add(yield* input.whole(() => input.string()));
    const seenAtMs = yield* input.whole(() => readTime(input));
    const activeAtMs = revision < 3 ? seenAtMs : yield* input.whole(() => readTime(input, NEVER_ACTIVE));
    const consumer: StreamConsumerItem = {
      type: 'stream',
      part: 'consumer',
      group,
      name,
      seenAtMs,
      activeAtMs,
    };
    yield consumer;
    yield* counted<Found>(input, () => ({
      type: 'stream',
      part: 'pending',
      consumer,
      ...pending.take(readRawId()),
    }));
  });
  if (revision >= 5) {
    yield* counted<Found>(input, () => {
      pending.take(readRawId());
      return { type: 'unsupported', what: 'a stream with entries that XNACK has released' };
    });
  }
  check(pending.left === 0, BAD_PENDING);
}

/** Two settings, the producers with their recent ids, two counters. */
function* skipProducers(input: RdbInput): Parser<never> {
  yield* input.whole(() => [input.number(), input.number()]);
  yield* repeated<never>(input, function* () {
    yield* input.whole(() => input.string());
    yield* repeated<never>(input, () => input.whole(() => [input.string(), readId(input)]));
  });
  yield* input.whole(() => [input.number(), input.number()]);
}

/** Redis writes ids and names in ascending order. Checking that finds repeated ones, too. */
class Ascending {
  constructor(public last?: Buffer) {}

  add(next: Buffer): Buffer {
    check(this.last === undefined || compareArrays(this.last, next) < 0, 'a stream is out of order');
    return (this.last = next);
  }
}

const TIME_AT = STREAM_ID_BYTES;
const DELIVERIES_AT = TIME_AT + 8;
const RECORD_BYTES = DELIVERIES_AT + 8;
/** Replaces the delivery time of a pending entry once a consumer has taken it. */
const TAKEN = -1;

/** The pending entries of a group come before their consumers. They wait here, in records of 32 bytes. */
class PendingEntries {
  left = 0;
  readonly #ids = new Ascending();
  readonly #records = new RdbOutput();

  add(id: RawId, deliveredAtMs: number, deliveries: bigint): void {
    this.#records.raw(this.#ids.add(id));
    this.#records.double(deliveredAtMs);
    this.#records.int64(deliveries);
    this.left++;
  }

  take(id: RawId): Pick<StreamPendingItem, 'id' | 'deliveredAtMs' | 'deliveries'> {
    const records = this.#records.written;
    for (let low = 0, high = records.length / RECORD_BYTES; ;) {
      check(low < high, BAD_PENDING);
      const middle = (low + high) >>> 1;
      const at = middle * RECORD_BYTES;
      const order = compareBytes(records, at, STREAM_ID_BYTES, id, 0, STREAM_ID_BYTES);
      if (order < 0) {
        low = middle + 1;
      } else if (order > 0) {
        high = middle;
      } else {
        const deliveredAtMs = records.readDoubleLE(at + TIME_AT);
        check(deliveredAtMs !== TAKEN, BAD_PENDING);
        records.writeDoubleLE(TAKEN, at + TIME_AT);
        this.left--;
        return { id, deliveredAtMs, deliveries: records.readBigInt64LE(at + DELIVERIES_AT) };
      }
    }
  }
}
