/**
 * Connects the gateways of one cluster for Pub/Sub, blocking commands and keyspace events. Gateways do not talk to each
 * other directly: they write rows and watch the cluster's change feed. The relay is idle while no client publishes,
 * subscribes or blocks. See docs/guides/redis-pubsub.md.
 */

import type { Env, Timer } from '../../../base/env.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import { keyAfter, keyRangeOf } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { ReachedCluster } from '../../../library/client/reach-cluster.js';
import { WatchCalls } from '../../../library/client/watch/watch-calls.js';
import { watchName } from '../../backend.js';
import type { ChannelName, KeyListener, Message, Relay, StopListening } from '../../relay.js';
import {
  DATABASES,
  databaseOf,
  hasReservedPrefix,
  NO_DATABASE,
  type RowSpan,
  SECTION_BYTES,
  spansOf,
} from '../../rows/row-keys.js';
import { familyIn, rowKeyIn } from '../cluster/cluster-reader.js';
import { Census } from './census.js';
import { ExpiryWatch } from './expiry-watch.js';
import { decodeMessageRow, MESSAGE_ROWS } from './message-row.js';
import { Outbox } from './outbox.js';
import { type RelayHost, Subscriber } from './subscriber.js';

const ID_WORDS = 3;
/** The key ranges of all databases. The sections of the databases are adjacent, so one range covers them. */
const KEY_SPANS: readonly RowSpan[] = [
  ...spansOf(0).toSpliced(1, 1),
  { start: (spansOf(0)[1] as RowSpan).start, end: spansOf(DATABASES - 1)[0]?.end },
];

/** While there are fewer than `below` watches, a new watch covers all keys that share the first `keyBytes` bytes. */
const WIDTHS = [
  { below: 128, keyBytes: Infinity },
  { below: 160, keyBytes: 12 },
  { below: 192, keyBytes: 4 },
  { below: Infinity, keyBytes: 1 },
] as const;
/**
 * A watch without listeners stays open for this long, because a worker usually blocks again after finishing its job.
 */
const LINGER_MS = 2000;

interface Watch {
  readonly name: string;
  readonly subscriber: Subscriber;
  /** The listeners, by row name. */
  readonly listeners: Map<string, () => void>;
  linger: Timer | undefined;
}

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
      // A write that timed out at its gateway may still be applied after later ones. It is dropped to keep the messages
      // in order.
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
    const onRow = ({ key, value, expiresAt }: ChangedRow): void => {
      if (databaseOf(key) !== NO_DATABASE) onWrite(key, value && { bytes: value, expiresAt });
    };
    const emptyKey = new Uint8Array(0);
    const subscribers = [
      ...KEY_SPANS.map(
        (span) => new Subscriber(this.#host, { family: FAMILY_DEFAULT, ...span }, { onRow, onGap, isUrgent }),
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

/**
 * Watches the rows that blocked clients wait for. The wake-up comes from the change feed, so it does not depend on the
 * writer's gateway and adds no work there.
 *
 * A region leader checks every watch on every write, so the number of watches is bounded. The first rows get a watch
 * each, and further rows share watches on ever shorter prefixes.
 */
class RowWatches {
  readonly #host: RelayHost;
  readonly #watches = new Map<string, Watch>();

  constructor(host: RelayHost) {
    this.#host = host;
  }

  /** Implements `Relay.watch`. */
  add(row: Uint8Array, onChange: () => void): StopListening {
    const name = watchName(rowKeyIn(row));
    const watch = this.#watchOf(row);
    watch.linger?.cancel();
    watch.listeners.set(name, onChange);
    return () => {
      watch.listeners.delete(name);
      if (watch.listeners.size > 0) return;
      watch.linger = this.#host.clock.setTimer(LINGER_MS, () => {
        watch.subscriber.stop();
        this.#watches.delete(watch.name);
      });
    };
  }

  #watchOf(row: Uint8Array): Watch {
    const keyStart = hasReservedPrefix(row, 0, row.length) ? SECTION_BYTES : 0;
    const choices = WIDTHS.map(({ below, keyBytes }) => {
      const prefix = row.subarray(0, keyStart + keyBytes);
      const isExact = prefix.length < keyStart + keyBytes;
      return { below, prefix, isExact, name: `${isExact ? '=' : '*'}${watchName(prefix)}` };
    });
    for (const { name } of choices) {
      const known = this.#watches.get(name);
      if (known !== undefined) return known;
    }
    const { size } = this.#watches;
    const { name, prefix, isExact } = choices.find(({ below }) => size < below) as (typeof choices)[0];
    return this.#open(name, isExact ? rangeOfRow(row) : { family: familyIn(row), ...keyRangeOf({ prefix }) });
  }

  #open(name: string, range: RowRange): Watch {
    const listeners = new Map<string, () => void>();
    const subscriber = new Subscriber(this.#host, range, {
      onRow: ({ key }) => listeners.get(watchName(key))?.(),
      onGap: () => listeners.forEach((onChange) => onChange()),
      isUrgent: true,
    });
    const watch = { name, subscriber, listeners, linger: undefined };
    this.#watches.set(name, watch);
    return watch;
  }
}

function rangeOfRow(row: Uint8Array): RowRange {
  const start = rowKeyIn(row);
  return { family: familyIn(row), start, end: keyAfter(start) };
}
