/**
 * Counts the subscribers of channels at the other gateways, on demand, so that a subscription needs no write of its
 * own.
 *
 * A gateway with subscribers registers as a responder and watches for queries. To count, a gateway writes a query row
 * and adds up the reply rows of all responders. All rows are in the internal column family and have a TTL.
 *
 *   redis/members/GATEWAY          empty; renewed while the gateway has subscribers
 *   redis/questions/QUERY          the channels, encoded as messages without payload (message-row.ts)
 *   redis/answers/QUERY/GATEWAY    the number of subscribers of each channel, as big-endian u32
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Timer } from '../../../base/env.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { resultOf } from '../../../library/client/cluster-calls.js';
import { watchName } from '../../backend.js';
import type { ChannelName, StopListening } from '../../relay.js';
import { decodeMessageRow, encodeMessageRow } from './message-row.js';
import { writeInternalRow } from './outbox.js';
import { Subscriber, type RelayHost } from './subscriber.js';

const RESPONDERS = 'redis/members/';
const QUESTIONS = 'redis/questions/';
const ANSWERS = 'redis/answers/';
const ROW_TTL_MS = 15_000;
const RENEW_MS = 5000;
/** A responder that does not reply within this time is assumed to be dead. */
const ANSWER_MS = 2000;
const RESPONDERS_MAX = 10_000;
const COUNT_BYTES = 4;

type Count = (name: ChannelName) => number;

export class Census {
  readonly #host: RelayHost;
  readonly #id: string;
  #queries = 0;
  /** Counts the local subscribers of a channel. It is set while this gateway has subscribers. */
  #count: Count | undefined;
  /** Watches the queries for as long as this gateway's responder row may exist. */
  #subscriber: Subscriber | undefined;
  #renewal: Timer | undefined;
  /** True if the responder row is no longer renewed and is about to expire. */
  #isLeaving = false;

  constructor(host: RelayHost, id: string) {
    this.#host = host;
    this.#id = id;
  }

  /** Implements `Relay.answerCounts`: registers this gateway as a responder. */
  join(count: Count): StopListening {
    this.#count = count;
    if (this.#subscriber === undefined) {
      this.#subscriber = new Subscriber(this.#host, rangeOf(QUESTIONS), {
        onRow: (row) => this.#reply(row),
        onGap: () => undefined,
      });
      this.#renew();
    } else if (this.#isLeaving) {
      this.#renew();
    }
    return () => (this.#count = undefined);
  }

  /** Implements `Relay.countElsewhere`: returns the number of subscribers at other gateways for each channel. */
  async countElsewhere(names: readonly ChannelName[]): Promise<number[]> {
    const awaited = await this.#otherResponders();
    let counts = names.map(() => 0);
    if (awaited.size === 0) return counts;
    const number = ++this.#queries;
    const question = `${this.#id}/${number}`;
    const answers = `${ANSWERS}${question}/`;
    const messages = names.map((name) => ({ ...name, payload: EMPTY_BYTES }));
    let subscriber: Subscriber | undefined;
    let timer: Timer | undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        const onRow = ({ key, value }: ChangedRow): void => {
          if (value === undefined || !awaited.delete(watchName(key).slice(answers.length))) return;
          const answer = Buffer.from(value);
          counts = counts.map((sum, i) => sum + answer.readUInt32BE(i * COUNT_BYTES));
          if (awaited.size === 0) resolve();
        };
        subscriber = new Subscriber(this.#host, rangeOf(answers), {
          onRow,
          onGap: () => undefined,
        });
        this.#write(QUESTIONS + question, encodeMessageRow({ number, messages })).then(() => {
          if (awaited.size > 0) timer = this.#host.clock.setTimer(ANSWER_MS, resolve);
        }, reject);
      });
      return counts;
    } finally {
      timer?.cancel();
      subscriber?.stop();
    }
  }

  /** Stops renewing the responder row and replying to queries. */
  leave(): void {
    this.#renewal?.cancel();
    this.#subscriber?.stop();
    this.#subscriber = undefined;
  }

  #renew(): void {
    const { clock } = this.#host;
    this.#renewal?.cancel();
    this.#isLeaving = this.#count === undefined;
    if (this.#isLeaving) {
      this.#renewal = clock.setTimer(ROW_TTL_MS, () => this.leave());
      return;
    }
    this.#renewal = clock.setTimer(RENEW_MS, () => this.#renew());
    // A failure is ignored, because the next renewal writes the row again.
    this.#write(RESPONDERS + this.#id, EMPTY_BYTES).catch(() => undefined);
  }

  #reply({ key, value }: ChangedRow): void {
    const question = watchName(key).slice(QUESTIONS.length);
    if (value === undefined || question.startsWith(`${this.#id}/`)) return;
    const { messages } = decodeMessageRow(value);
    const answer = Buffer.alloc(messages.length * COUNT_BYTES);
    messages.forEach((name, i) => answer.writeUInt32BE(this.#count?.(name) ?? 0, i * COUNT_BYTES));
    // A failure is ignored. This gateway's subscribers are then left out of the count.
    this.#write(`${ANSWERS}${question}/${this.#id}`, answer).catch(() => undefined);
  }

  async #otherResponders(): Promise<Set<string>> {
    const limits = { rowsMax: RESPONDERS_MAX, bytesMax: MIB, at: undefined };
    const range = { ...rangeOf(RESPONDERS), isReverse: false, isKeysOnly: true };
    const answer = await this.#host.calls.run('read', { kind: 'scan', ...range, ...limits }, 0);
    const ids = resultOf('scan', answer).rows.map(({ key }) => watchName(key).slice(RESPONDERS.length));
    return new Set(ids.filter((id) => id !== this.#id));
  }

  #write(key: string, value: Uint8Array): Promise<void> {
    return writeInternalRow(this.#host, Buffer.from(key), value, ROW_TTL_MS);
  }
}

function rangeOf(prefix: string): RowRange {
  return { family: FAMILY_REPLICATED_SYSTEM, ...keyRangeOf({ prefix: Buffer.from(prefix) }) };
}
