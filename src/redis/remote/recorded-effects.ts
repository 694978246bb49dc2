/**
 * Records the messages, keyspace events and wake-ups of a run at the leader. They travel with its outcome, so the
 * gateway gets them only after the commit. It then passes them to its own listener, as if the closure had run there.
 */

import { MIB } from '../../base/limits.js';
import type { ClosureCommand } from '../command.js';
import type { KeyspaceListener } from '../keyspace/events.js';
import { matchesGlob } from '../protocol/glob-pattern.js';
import { ABANDONED } from '../remote-run.js';
import type { ValueType } from '../rows/head.js';
import {
  type ContextValue,
  EFFECT_COLLECTION,
  EFFECT_EVENT,
  EFFECT_MESSAGE,
  EFFECT_STRING,
  type EffectValue,
  mayRunAtLeader,
} from './formats.js';

/** A run that publishes more is left to the gateway. */
const PUBLISHED_BYTES_MAX = MIB;

export class RecordedEffects implements KeyspaceListener {
  readonly eventClasses: number;
  readonly list: EffectValue[] = [];
  readonly #context: ContextValue;
  #publishedBytes = 0;
  readonly #mayRun: typeof mayRunAtLeader;

  constructor(context: ContextValue, mayRun = mayRunAtLeader) {
    this.#mayRun = mayRun;
    this.eventClasses = context[0];
    this.#context = context;
  }

  onEvent(event: string, row: Uint8Array): void {
    this.list.push([EFFECT_EVENT, event, row]);
  }

  onCollectionChanged(row: Uint8Array, type: ValueType, isNew: boolean): void {
    const [, , hasWaiters] = this.#context;
    if (hasWaiters && (isNew || type === 'stream')) this.list.push([EFFECT_COLLECTION, row, type, isNew]);
  }

  onStringSet(row: Uint8Array): void {
    const [, , , hasWaitersNeedingKey] = this.#context;
    if (hasWaitersNeedingKey) this.list.push([EFFECT_STRING, row]);
  }

  onCleared(): void {
    throw ABANDONED;
  }

  publish(channel: Uint8Array, payload: Uint8Array, isShard: boolean): number {
    const [, , , , topics] = this.#context;
    this.#publishedBytes += channel.length + payload.length;
    if (topics === null || this.#publishedBytes > PUBLISHED_BYTES_MAX) throw ABANDONED;
    this.list.push([EFFECT_MESSAGE, Buffer.from(channel), Buffer.from(payload), isShard]);
    let receivers = 0;
    for (const [kind, name, subscribers] of topics) {
      if ((kind === 'shard') !== isShard) continue;
      if (kind === 'pattern' ? matchesGlob(name, channel) : name.equals(channel)) receivers += subscribers;
    }
    return receivers;
  }

  /** Stops a script at a data command that only a gateway can run. */
  onCommand(command: ClosureCommand): void {
    if (command.kind !== 'session' && !this.#mayRun(command)) throw ABANDONED;
  }
}

export function replayEffects(effects: readonly EffectValue[], listener: KeyspaceListener): void {
  for (const effect of effects) {
    if (effect[0] === EFFECT_EVENT) listener.onEvent(effect[1], effect[2]);
    else if (effect[0] === EFFECT_MESSAGE) listener.publish(effect[1], effect[2], effect[3]);
    else if (effect[0] === EFFECT_STRING) listener.onStringSet(effect[1]);
    else listener.onCollectionChanged(effect[1], effect[2], effect[3]);
  }
}
