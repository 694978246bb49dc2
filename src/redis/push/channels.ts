/**
 * The subscriptions on this gateway, and the delivery of messages to subscribers. Names are strings with one character
 * per byte.
 */

import { MIB } from '../../base/limits.js';
import { type CommitSignal, watchName } from '../backend.js';
import { type ClientMemory, MemoryAccount } from '../client/client-memory.js';
import { MatchBudget } from '../protocol/glob-pattern.js';
import { RedisError } from '../protocol/reply.js';
import type { Message } from '../relay.js';
import type { Receiver } from './receiver.js';

const KINDS = ['channel', 'pattern', 'shard'] as const;
export type TopicKind = (typeof KINDS)[number];

/** The maximum length of a subscribed channel or pattern. */
const NAME_BYTES_MAX = MIB;
/** The memory limit for the subscriptions of one client. Each is charged its name plus SUBSCRIPTION_BYTES. */
const CLIENT_BYTES_MAX = 256 * MIB;
const SUBSCRIPTION_BYTES = 128;
/** The heap that a subscription takes beside its name, if it is the only one to its topic. */
const SUBSCRIPTION_HEAP_BYTES = 450;
/** The approximate protocol overhead of a message. */
const FRAME_BYTES = 32;
/** The budget of the patterns. It is smaller than that of a command, because a delivery has no time slice. */
const BUDGET_STEPS = 2 ** 23;

const MESSAGE = Buffer.from('message');
const PMESSAGE = Buffer.from('pmessage');
const SMESSAGE = Buffer.from('smessage');

/** The subscriptions of one client. */
export class Subscriptions {
  readonly channel = new Set<string>();
  readonly pattern = new Set<string>();
  readonly shard = new Set<string>();
  readonly account: MemoryAccount;
  bytes = 0;

  constructor(memory: ClientMemory) {
    this.account = new MemoryAccount(memory);
  }
}

export interface Subscriber extends Receiver {
  /** Undefined if the client has no subscriptions. Only Channels writes this field. */
  subscriptions: Subscriptions | undefined;
  /** Closes the connection. */
  kill(): void;
}

export interface Topic {
  readonly name: Buffer;
  /** Never empty. */
  readonly subscribers: Set<Subscriber>;
}

export class Channels {
  readonly #topics: Readonly<Record<TopicKind, Map<string, Topic>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  readonly #memory: ClientMemory;
  readonly #onUse: () => void;
  /** All messages share one budget, because a pipeline may publish many in one turn of the event loop. */
  readonly #budget = new MatchBudget(BUDGET_STEPS);
  #subscribers = 0;

  /** `onUse` is called when `isUsed` has changed. */
  constructor(memory: ClientMemory, onUse: () => void) {
    this.#memory = memory;
    this.#onUse = onUse;
  }

  get isUsed(): boolean {
    return this.#subscribers > 0;
  }

  topics(kind: TopicKind): ReadonlyMap<string, Topic> {
    return this.#topics[kind];
  }

  /** @throws RedisError when the client may not subscribe to all of these */
  checkRoom(subscriber: Subscriber, names: readonly Buffer[]): void {
    const own = subscriber.subscriptions ?? new Subscriptions(this.#memory);
    let bytes = 0;
    for (const { length } of names) {
      if (length > NAME_BYTES_MAX) {
        throw new RedisError(`ERR channel is too long: ${length} bytes exceed ${NAME_BYTES_MAX}`);
      }
      bytes += length;
    }
    if (own.bytes + bytes + names.length * SUBSCRIPTION_BYTES > CLIENT_BYTES_MAX) {
      throw new RedisError('ERR too many subscriptions for one client');
    }
    if (!own.account.hasRoom(bytes + names.length * SUBSCRIPTION_HEAP_BYTES, bytes)) {
      throw new RedisError('ERR too many subscriptions for the memory of the server');
    }
  }

  subscribe(subscriber: Subscriber, kind: TopicKind, bytes: Buffer): void {
    const name = watchName(bytes);
    const isFirst = subscriber.subscriptions === undefined;
    const own = (subscriber.subscriptions ??= new Subscriptions(this.#memory));
    if (own[kind].has(name)) return;
    own[kind].add(name);
    own.bytes += name.length + SUBSCRIPTION_BYTES;
    own.account.add(name.length + SUBSCRIPTION_HEAP_BYTES, name.length);
    const topics = this.#topics[kind];
    const topic = topics.get(name) ?? { name: Buffer.from(bytes), subscribers: new Set() };
    topic.subscribers.add(subscriber);
    topics.set(name, topic);
    if (isFirst && this.#subscribers++ === 0) this.#onUse();
  }

  unsubscribe(subscriber: Subscriber, kind: TopicKind, bytes: Buffer): void {
    if (bytes.length <= NAME_BYTES_MAX) this.#remove(subscriber, kind, watchName(bytes));
  }

  unsubscribeAll(subscriber: Subscriber): void {
    const own = subscriber.subscriptions;
    if (own === undefined) return;
    for (const kind of KINDS) for (const name of own[kind]) this.#remove(subscriber, kind, name);
  }

  #remove(subscriber: Subscriber, kind: TopicKind, name: string): void {
    const own = subscriber.subscriptions;
    if (own?.[kind].delete(name) !== true) return;
    const { subscribers } = this.#topics[kind].get(name) as Topic;
    subscribers.delete(subscriber);
    if (subscribers.size === 0) this.#topics[kind].delete(name);
    own.bytes -= name.length + SUBSCRIPTION_BYTES;
    own.account.add(-name.length - SUBSCRIPTION_HEAP_BYTES, -name.length);
    if (own.bytes > 0) return;
    subscriber.subscriptions = undefined;
    if (--this.#subscribers === 0) this.#onUse();
  }

  /** Subscribers of a channel by its name, without patterns. */
  subscribersOf(channel: Uint8Array, isShard: boolean): ReadonlySet<Subscriber> | undefined {
    const topics = isShard ? this.#topics.shard : this.#topics.channel;
    if (topics.size === 0 || channel.length > NAME_BYTES_MAX) return undefined;
    return topics.get(watchName(channel))?.subscribers;
  }

  /** How many times a message to this channel would be delivered. */
  countReceivers(channel: Uint8Array, isShard: boolean): number {
    let count = this.subscribersOf(channel, isShard)?.size ?? 0;
    if (isShard) return count;
    this.#budget.divideAmong(this.#topics.pattern.size);
    for (const { name, subscribers } of this.#topics.pattern.values()) {
      if (this.#budget.tryMatch(name, channel) === true) count += subscribers.size;
    }
    return count;
  }

  /** Sends a message to all matching subscribers. For `signal`, see Receiver.push. */
  deliver({ channel, payload, isShard }: Message, signal: CommitSignal | undefined): void {
    const bytes = FRAME_BYTES + channel.length + payload.length;
    const direct = this.subscribersOf(channel, isShard);
    if (direct !== undefined) {
      const frame = [isShard ? SMESSAGE : MESSAGE, channel, payload];
      for (const subscriber of direct) subscriber.push(frame, bytes, signal);
    }
    if (isShard) return;
    this.#budget.divideAmong(this.#topics.pattern.size);
    for (const { name, subscribers } of this.#topics.pattern.values()) {
      const isMatch = this.#budget.tryMatch(name, channel);
      // These subscribers may miss the message. As with a subscriber that reads too slowly, the closed connection tells
      // them so.
      if (isMatch === undefined) for (const subscriber of subscribers) subscriber.kill();
      if (isMatch !== true) continue;
      const frame = [PMESSAGE, name, channel, payload];
      for (const subscriber of subscribers) subscriber.push(frame, bytes + name.length, signal);
    }
  }
}
