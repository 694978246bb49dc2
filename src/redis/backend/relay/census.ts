/**
 * Counts the subscribers of channels at the other gateways. Those with subscribers are members, and answer questions. So a
 * subscription costs no write of its own. All rows are in the family of notes, and expire.
 *
 *   redis/members/GATEWAY             nothing; written again while the gateway has subscribers
 *   redis/questions/QUESTION          the channels, as messages without payload (message-row.ts)
 *   redis/answers/QUESTION/GATEWAY    u32 subscribers for each channel (big-endian)
 */
import type { Timer } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import { resultOf } from '../../../client/routing/cluster-calls.js';
import type { FeedRange } from '../../../client/watch/range-feed.js';
import { FAMILY_NOTES } from '../../../engine/key.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import { watchName } from '../../backend.js';
import type { ChannelName, StopListening } from '../../relay.js';
import type { ChangedRow } from '../../../rpc/messages/changes.js';
import { Follower, type RelayHost } from './follower.js';
import { decodeMessageRow, encodeMessageRow } from './message-row.js';
import { writeNote } from './outbox.js';

const MEMBERS = 'redis/members/';
const QUESTIONS = 'redis/questions/';
const ANSWERS = 'redis/answers/';
const ROW_TTL_MS = 15_000;
const RENEW_MS = 5000;
/** A member that is silent for so long is taken to be dead. */
const ANSWER_MS = 2000;
const MEMBERS_MAX = 10_000;
const COUNT_BYTES = 4;
const NOTHING = new Uint8Array(0);

type Count = (name: ChannelName) => number;

export class Census {
  readonly #host: RelayHost;
  readonly #id: string;
  #questions = 0;
  /** Set while this gateway has subscribers. */
  #count: Count | undefined;
  /** Follows the questions while the row of this member may be there. */
  #follower: Follower | undefined;
  #renewal: Timer | undefined;
  /** The row is no longer renewed. */
  #isLeaving = false;

  constructor(host: RelayHost, id: string) {
    this.#host = host;
    this.#id = id;
  }

  /** As Relay.answerCounts. */
  join(count: Count): StopListening {
    this.#count = count;
    if (this.#follower === undefined) {
      this.#follower = new Follower(this.#host, rangeOf(QUESTIONS), {
        onRow: (row) => this.#answer(row),
        onGap: () => undefined,
      });
      this.#renew();
    } else if (this.#isLeaving) this.#renew();
    return () => (this.#count = undefined);
  }

  /** As Relay.countElsewhere. */
  async ask(names: readonly ChannelName[]): Promise<number[]> {
    const awaited = await this.#otherMembers();
    let counts = names.map(() => 0);
    if (awaited.size === 0) return counts;
    const number = ++this.#questions;
    const question = `${this.#id}/${number}`;
    const answers = `${ANSWERS}${question}/`;
    const messages = names.map((name) => ({ ...name, payload: NOTHING }));
    let follower: Follower | undefined;
    let timer: Timer | undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        const onRow = ({ key, value }: ChangedRow): void => {
          if (value === undefined || !awaited.delete(watchName(key).slice(answers.length))) return;
          const answer = Buffer.from(value);
          counts = counts.map((sum, i) => sum + answer.readUInt32BE(i * COUNT_BYTES));
          if (awaited.size === 0) resolve();
        };
        follower = new Follower(this.#host, rangeOf(answers), { onRow, onGap: () => undefined });
        this.#write(QUESTIONS + question, encodeMessageRow({ number, messages })).then(() => {
          if (awaited.size > 0) timer = this.#host.clock.setTimer(ANSWER_MS, resolve);
        }, reject);
      });
      return counts;
    } finally {
      timer?.cancel();
      follower?.stop();
    }
  }

  /** Answers no more. */
  leave(): void {
    this.#renewal?.cancel();
    this.#follower?.stop();
    this.#follower = undefined;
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
    // The next renewal makes up for a failure.
    this.#write(MEMBERS + this.#id, NOTHING).catch(() => undefined);
  }

  #answer({ key, value }: ChangedRow): void {
    const question = watchName(key).slice(QUESTIONS.length);
    if (value === undefined || question.startsWith(`${this.#id}/`)) return;
    const { messages } = decodeMessageRow(value);
    const answer = Buffer.alloc(messages.length * COUNT_BYTES);
    messages.forEach((name, i) => answer.writeUInt32BE(this.#count?.(name) ?? 0, i * COUNT_BYTES));
    // A gateway that cannot write is not counted.
    this.#write(`${ANSWERS}${question}/${this.#id}`, answer).catch(() => undefined);
  }

  async #otherMembers(): Promise<Set<string>> {
    const limits = { rowsMax: MEMBERS_MAX, bytesMax: MIB, at: undefined };
    const range = { ...rangeOf(MEMBERS), isReverse: false, isKeysOnly: true };
    const answer = await this.#host.calls.run('read', { kind: 'scan', ...range, ...limits }, 0);
    const ids = resultOf('scan', answer).rows.map(({ key }) =>
      watchName(key).slice(MEMBERS.length),
    );
    return new Set(ids.filter((id) => id !== this.#id));
  }

  #write(key: string, value: Uint8Array): Promise<void> {
    return writeNote(this.#host, Buffer.from(key), value, ROW_TTL_MS);
  }
}

function rangeOf(prefix: string): FeedRange {
  return { family: FAMILY_NOTES, ...keyRangeOf({ prefix: Buffer.from(prefix) }) };
}
