/**
 * Connects the gateways of one cluster for Pub/Sub, blocking commands and keyspace events. Gateways do not talk to each other
 * directly: they write rows and watch the cluster's change feed. The relay is idle while no client publishes, subscribes or
 * blocks. See docs/guides/redis-pubsub.md.
 */
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import type { Env } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import type { ReachedCluster } from '../../../client/routing/reach-cluster.js';
import { WatchCalls } from '../../../client/watch/watch-calls.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { watchName } from '../../backend.js';
import { DATABASES, type RowSpan, spansOf } from '../../keyspace/row-keys.js';
import type { ChannelName, KeyListener, Message, Relay, StopListening } from '../../relay.js';
import type { ChangedRow } from '../../../rpc/messages/changes.js';
import { Census } from './census.js';
import { ExpiryWatch } from './expiry-watch.js';
import { Subscriber, type RelayHost } from './subscriber.js';
import { decodeMessageRow, MESSAGE_ROWS } from './message-row.js';
import { Outbox } from './outbox.js';
import { rangeOfRow, RowWatches } from './row-watches.js';

const ID_WORDS = 3;
/** The key ranges of all databases. Databases 1 and above are adjacent, so one range covers them. */
const KEY_SPANS: readonly RowSpan[] = [
  ...spansOf(0),
  { start: (spansOf(1)[0] as RowSpan).start, end: spansOf(DATABASES - 1)[0]?.end },
];

export class ClusterRelay implements Relay {
  readonly messageBytesMax = 15 * MIB;
  readonly #host: RelayHost;
  /** The key of this gateway's message row. */
  readonly #key: Buffer;
  readonly #outbox: Outbox;
  readonly #watches: RowWatches;
  readonly #census: Census;

  constructor(env: Env, { calls, nodes }: ReachedCluster) {
    const { clock, log, random } = env;
    const id = Array.from({ length: ID_WORDS }, () => random.u32().toString(16)).join('-');
    const { heapBytes } = env.host.memory ?? AMPLE_MEMORY;
    this.#host = { calls, clock, log, heapBytes, watchCalls: new WatchCalls(env, calls, nodes) };
    this.#key = Buffer.concat([MESSAGE_ROWS.start, Buffer.from(id)]);
    this.#outbox = new Outbox(this.#host, this.#key);
    this.#watches = new RowWatches(this.#host);
    this.#census = new Census(this.#host, id);
  }

  send(messages: readonly Message[]): Promise<void> {
    return this.#outbox.send(messages);
  }

  listen(onMessage: (message: Message) => void, onGap: () => void): StopListening {
    const lastNumbers = new Map<string, number>();
    const onRow = ({ key, value }: ChangedRow): void => {
      if (value === undefined || this.#key.equals(key)) return;
      const sender = watchName(key);
      const { number, messages } = decodeMessageRow(value);
      // A write that timed out at its gateway may still be applied after later ones. It is dropped to keep the messages in order.
      if (number <= (lastNumbers.get(sender) ?? 0)) return;
      lastNumbers.set(sender, number);
      for (const message of messages) onMessage(message);
    };
    const subscriber = new Subscriber(this.#host, MESSAGE_ROWS, { onRow, onGap });
    return () => subscriber.stop();
  }

  answerCounts(count: (name: ChannelName) => number): StopListening {
    return this.#census.join(count);
  }

  countElsewhere(names: readonly ChannelName[]): Promise<number[]> {
    return this.#census.countElsewhere(names);
  }

  watch(row: Uint8Array, onChange: () => void): StopListening {
    return this.#watches.add(row, onChange);
  }

  watchKeys(onWrite: KeyListener, onGap: () => void, isUrgent = false): StopListening {
    const onRow = ({ key, value, expiresAt }: ChangedRow): void =>
      onWrite(key, value && { bytes: value, expiresAt });
    const emptyKey = new Uint8Array(0);
    const subscribers = [
      ...KEY_SPANS.map(
        (span) =>
          new Subscriber(
            this.#host,
            { family: FAMILY_DEFAULT, ...span },
            { onRow, onGap, isUrgent },
          ),
      ),
      new Subscriber(this.#host, rangeOfRow(emptyKey), {
        onRow: (row) => onRow({ ...row, key: emptyKey }),
        onGap,
      }),
    ];
    return () => subscribers.forEach((subscriber) => subscriber.stop());
  }

  watchExpiry(onExpired: (row: Uint8Array) => void): StopListening {
    const watches = KEY_SPANS.map((span) => new ExpiryWatch(this.#host, span, onExpired));
    return () => watches.forEach((watch) => watch.stop());
  }

  /** Ends all watches, and waits for the messages that are still being written. */
  close(): Promise<void> {
    this.#census.leave();
    this.#host.watchCalls.close();
    return this.#outbox.settled();
  }
}
