/**
 * Watches the rows that blocked clients wait for. The wake-up comes from the change feed, so it does not depend on the writer's
 * gateway and adds no work there.
 *
 * A region leader checks every watch on every write, so the number of watches is bounded. The first rows get a watch each, and
 * further rows share watches on ever shorter prefixes.
 */
import type { Timer } from '../../../base/env.js';
import type { RowRange } from '../../../base/key-range.js';
import { keyAfter, keyRangeOf } from '../../../engine/key-range.js';
import { watchName } from '../../backend.js';
import { hasReservedPrefix, SECTION_BYTES } from '../../keyspace/row-keys.js';
import type { StopListening } from '../../relay.js';
import { familyIn, rowKeyIn } from '../cluster/cluster-reader.js';
import { Subscriber, type RelayHost } from './subscriber.js';

/** While there are fewer than `below` watches, a new watch covers all keys that share the first `keyBytes` bytes. */
const WIDTHS = [
  { below: 128, keyBytes: Infinity },
  { below: 160, keyBytes: 12 },
  { below: 192, keyBytes: 4 },
  { below: Infinity, keyBytes: 1 },
] as const;
/** A watch without listeners stays open for this long, because a worker usually blocks again after finishing its job. */
const LINGER_MS = 2000;

interface Watch {
  readonly name: string;
  readonly subscriber: Subscriber;
  /** The listeners, by row name. */
  readonly listeners: Map<string, () => void>;
  linger: Timer | undefined;
}

export class RowWatches {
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
    const { name, prefix, isExact } = choices.find(
      ({ below }) => size < below,
    ) as (typeof choices)[0];
    return this.#open(
      name,
      isExact ? rangeOfRow(row) : { family: familyIn(row), ...keyRangeOf({ prefix }) },
    );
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

export function rangeOfRow(row: Uint8Array): RowRange {
  const start = rowKeyIn(row);
  return { family: familyIn(row), start, end: keyAfter(start) };
}
