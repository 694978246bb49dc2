/**
 * Routes pub/sub messages and keyspace events between the clients of this gateway and other gateways. It listens to the
 * cluster only while it has subscribers.
 */

import type { CommitSignal } from '../backend.js';
import type { ClientMemory } from '../client/client-memory.js';
import { EVENT_EXPIRED } from '../keyspace/events.js';
import { partlyDone } from '../partly-done.js';
import { RedisError } from '../protocol/reply.js';
import type { ChannelName, Message, Relay, StopListening } from '../relay.js';
import { Channels } from './channels.js';
import { eventMessages, publishedClasses } from './event-flags.js';

export class Broker {
  readonly channels: Channels;
  /** The classes of keyspace events that are enabled and may have a subscriber. */
  eventClasses = 0;
  readonly #relay: Relay | undefined;
  readonly #onGap: () => void;
  #eventFlags = 0;
  #stopMessages: StopListening | undefined = undefined;
  #stopCounts: StopListening | undefined = undefined;
  #stopExpiry: StopListening | undefined = undefined;

  /** `onGap`: messages of other gateways may be lost. */
  constructor(relay: Relay | undefined, memory: ClientMemory, onGap: () => void) {
    this.channels = new Channels(memory, () => this.#steer());
    this.#relay = relay;
    this.#onGap = onGap;
  }

  /** True if there may be a subscriber on this gateway or another one. */
  get isHeard(): boolean {
    return this.channels.isUsed || this.#relay !== undefined;
  }

  /** The setting notify-keyspace-events. */
  setEventFlags(flags: number): void {
    this.#eventFlags = flags;
    this.#steer();
  }

  messagesOf(event: string, row: Uint8Array): Message[] {
    return eventMessages(this.#eventFlags, event, row);
  }

  /** @throws RedisError for a message that cannot reach other gateways */
  checkSize(bytes: number): void {
    const max = this.#relay?.messageBytesMax ?? Infinity;
    if (bytes <= max) return;
    throw new RedisError(`ERR too large for a cluster: a message of ${bytes} bytes exceeds ${max}`);
  }

  /**
   * Delivers messages to local subscribers and to other gateways. For `signal`, see Receiver.push. On a cluster the
   * result settles with Relay.send. A failure has the outcome `unknown`, because the local subscribers already have the
   * messages.
   */
  publish(messages: readonly Message[], signal?: CommitSignal): Promise<void> | undefined {
    if (messages.length === 0) return undefined;
    for (const message of messages) this.channels.deliver(message, signal);
    return this.#relay?.send(messages).catch((error: unknown) => {
      throw partlyDone(error, 'Some subscribers may have received the message');
    });
  }

  countHere({ channel, isShard }: ChannelName): number {
    return this.channels.subscribersOf(channel, isShard)?.size ?? 0;
  }

  /**
   * Counts the subscribers of each channel on all gateways. Returns undefined without a cluster. It retains `names`.
   */
  countEverywhere(names: readonly ChannelName[]): Promise<number[]> | undefined {
    const here = names.map((name) => this.countHere(name));
    return this.#relay?.countElsewhere(names).then((there) => here.map((count, i) => count + (there[i] ?? 0)));
  }

  /** Publishes the `expired` event locally. It is not relayed, because every gateway observes expiry by itself. */
  onExpired(row: Uint8Array): void {
    if ((this.eventClasses & EVENT_EXPIRED) === 0) return;
    for (const message of this.messagesOf('expired', row)) this.channels.deliver(message, undefined);
  }

  #steer(): void {
    const { channels } = this;
    this.eventClasses = this.isHeard ? publishedClasses(this.#eventFlags) : 0;
    if (channels.isUsed) {
      const deliver = (message: Message): void => channels.deliver(message, undefined);
      this.#stopMessages ??= this.#relay?.listen(deliver, this.#onGap);
      this.#stopCounts ??= this.#relay?.answerCounts((name) => this.countHere(name));
    } else {
      this.#stopCounts?.();
      this.#stopCounts = undefined;
      this.#stopMessages?.();
      this.#stopMessages = undefined;
    }
    if (channels.isUsed && (this.eventClasses & EVENT_EXPIRED) !== 0) {
      this.#stopExpiry ??= this.#relay?.watchExpiry((row) => this.onExpired(row));
    } else {
      this.#stopExpiry?.();
      this.#stopExpiry = undefined;
    }
  }
}
