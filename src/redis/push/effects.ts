/**
 * Collects the side effects of one run of a command closure. None of them happens until closure-runner.ts releases
 * them.
 */

import { GIB, MIB } from '../../base/limits.js';
import type { KeyspaceListener, NamedCommand } from '../keyspace/events.js';
import { RedisError } from '../protocol/reply.js';
import type { Message } from '../relay.js';
import type { ValueType } from '../rows/head.js';
import type { WaitQueue, WaitQueues } from '../waiters/wait-queues.js';
import type { Broker } from './broker.js';
import { monitorLine, type Monitors } from './monitors.js';

/** The limit for the messages of one transaction or script. Each is charged its size plus MESSAGE_BYTES. */
const PUBLISHED_BYTES_MAX = GIB;
const MESSAGE_BYTES = 512;
/** The limit for the MONITOR lines of one transaction or script. Later commands are not shown. */
const SHOWN_BYTES_MAX = 16 * MIB;
const LINE_BYTES = 64;

export interface EffectsHost {
  readonly broker: Broker;
  readonly monitors: Monitors;
  readonly waitLines: WaitQueues;
}

export class Effects implements KeyspaceListener {
  isEmpty = true;
  /** Published messages and events, in order. */
  messages: Message[] | undefined = undefined;
  /** The wait queues of the keys that have changed. */
  ready: Set<WaitQueue> | undefined = undefined;
  /** The lines for MONITOR. */
  shown: string[] | undefined = undefined;
  readonly #host: EffectsHost;
  #publishedBytes = 0;
  #shownBytes = 0;

  constructor(host: EffectsHost) {
    this.#host = host;
  }

  get eventClasses(): number {
    return this.#host.broker.eventClasses;
  }

  /** True if a command has published a message. Keyspace events do not count. */
  get hasPublished(): boolean {
    return this.#publishedBytes > 0;
  }

  onEvent(event: string, row: Uint8Array): void {
    for (const message of this.#host.broker.messagesOf(event, row)) this.#addMessage(message);
  }

  publish(channel: Uint8Array, payload: Uint8Array, isShard: boolean): number {
    const { broker } = this.#host;
    if (!broker.isHeard) return 0;
    const bytes = channel.length + payload.length;
    broker.checkSize(bytes);
    if (this.#publishedBytes + bytes > PUBLISHED_BYTES_MAX) {
      throw new RedisError('ERR one transaction or script may publish at most 1 GiB');
    }
    this.#publishedBytes += bytes + MESSAGE_BYTES;
    this.#addMessage({ channel: Buffer.from(channel), payload: Buffer.from(payload), isShard });
    return broker.channels.countReceivers(channel, isShard);
  }

  #addMessage(message: Message): void {
    (this.messages ??= []).push(message);
    this.isEmpty = false;
  }

  onCollectionChanged(row: Uint8Array, type: ValueType, isNew: boolean): void {
    // Clients block on a list or sorted set only while it does not exist, so only its creation can wake them.
    if (isNew || type === 'stream') this.#addReady(this.#host.waitLines.find(row));
  }

  onStringSet(row: Uint8Array): void {
    const { waitLines } = this.#host;
    if (waitLines.needingKey > 0) this.#addReady(waitLines.find(row));
  }

  onCleared(db: number): void {
    for (const line of this.#host.waitLines.all()) if (line.db === db) this.#addReady(line);
  }

  #addReady(line: WaitQueue | undefined): void {
    if (line === undefined) return;
    (this.ready ??= new Set()).add(line);
    this.isEmpty = false;
  }

  onCommand(command: NamedCommand, db: number, source: string, args: readonly Buffer[]): void {
    if (!this.#host.monitors.isUsed || this.#shownBytes > SHOWN_BYTES_MAX) return;
    const line = monitorLine(command, db, source, args);
    if (line === undefined) return;
    this.#shownBytes += line.length + LINE_BYTES;
    (this.shown ??= []).push(line);
    this.isEmpty = false;
  }
}
