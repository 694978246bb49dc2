/**
 * How a store reaches the others: one connection to each, made again when it breaks. What is said in a turn goes out
 * together. Nobody waits: what cannot go now is dropped, and raft says it again.
 */
import type { Clock, Env, ListenAddress } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { StoreAddress } from '../messages/calls.js';
import type { Transport } from '../services.js';
import type { PeerNote } from '../messages/peer.js';
import { type Caller, type CallerHost, type CallerIdentity, openCaller } from './caller.js';
import type { RecordHolder } from '../messages/cluster-record.js';
import { nonsense } from '../format.js';
import type { FrameWriter } from './frame-writer.js';
import { addressOf, isEverywhere } from '../address.js';
import { writeNote } from '../messages/peer-codec.js';
import { TurnOutbox } from './turn-outbox.js';

export interface PeerTransportOptions extends Omit<
  CallerIdentity,
  'wantedStoreId' | 'address' | 'records'
> {
  /** Connections wait for it, so that a node never calls another one before it has read its own cluster record. */
  readonly records?: Promise<RecordHolder>;
  /** Of the other stores, and where they reach this one. */
  readonly stores: readonly StoreAddress[];
}

/** A store that has not taken so much is not sent more. */
const WAITING_BYTES_MAX = 16 * MIB;
/** Between two attempts to connect; each wait is twice as long as the one before. */
const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 1_000;

export class PeerTransport implements Transport {
  clusterId: string;
  readonly #env: Env;
  readonly #outbox: TurnOutbox;
  readonly #options: PeerTransportOptions;
  readonly #links: Map<number, PeerLink>;
  #isClosed: boolean;

  /** Connects to all of them at once, and until `close`. */
  constructor(env: Env, options: PeerTransportOptions) {
    this.clusterId = options.clusterId;
    this.#env = env;
    this.#outbox = new TurnOutbox(env.clock);
    this.#options = options;
    this.#links = new Map();
    this.#isClosed = false;
    for (const { storeId, address } of options.stores) this.reach(storeId, address);
  }

  reach(toStore: number, address: string): void {
    if (toStore === this.#options.storeId || this.#isClosed) return;
    const link = this.#links.get(toStore);
    if (link !== undefined) link.moveTo(addressOf(address));
    else this.#links.set(toStore, this.#linkTo(toStore, addressOf(address)));
  }

  #linkTo(wantedStoreId: number, address: ListenAddress): PeerLink {
    const { storeId, tls, secret, stores } = this.#options;
    const own = stores.find((store) => store.storeId === storeId)?.address ?? '';
    const isReached = own !== '' && !isEverywhere(own);
    const identity = (): CallerIdentity => ({
      clusterId: this.clusterId,
      storeId,
      wantedStoreId,
      address: isReached ? own : '',
      tls,
      secret,
    });
    return new PeerLink(this.#env, this.#outbox, address, identity, this.#options.records);
  }

  send(toStore: number, note: PeerNote): void {
    this.#links.get(toStore)?.send(note);
  }

  isConnected(toStore: number): boolean {
    return this.#links.get(toStore)?.isOpen ?? false;
  }

  versionOf(toStore: number): number | undefined {
    return this.#links.get(toStore)?.version;
  }

  /** What was sent in this turn is lost. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const link of this.#links.values()) link.close();
  }
}

class PeerLink implements CallerHost {
  /** Raft is always waiting for the others. */
  readonly isWaiting = true;
  /** Of the protocol, at the last connection. */
  version: number | undefined;
  readonly #env: Env;
  readonly #clock: Clock;
  readonly #outbox: TurnOutbox;
  /** The one that is tried next comes first; one more may be left from before the store said that it had moved. */
  #addresses: readonly ListenAddress[];
  readonly #identity: () => CallerIdentity;
  readonly #records: Promise<RecordHolder> | undefined;
  #caller: Caller | undefined;
  #notes: PeerNote[];
  #backoffMs: number;
  /** The last reason that was logged: each is told once. */
  #toldReason: string;
  #isClosed: boolean;

  constructor(
    env: Env,
    outbox: TurnOutbox,
    address: ListenAddress,
    identity: () => CallerIdentity,
    records: Promise<RecordHolder> | undefined,
  ) {
    this.version = undefined;
    this.#env = env;
    this.#clock = env.clock;
    this.#outbox = outbox;
    this.#addresses = [address];
    this.#identity = identity;
    this.#records = records;
    this.#caller = undefined;
    this.#notes = [];
    this.#backoffMs = BACKOFF_MS_MIN;
    this.#toldReason = '';
    this.#isClosed = false;
    void this.#connect();
  }

  get isOpen(): boolean {
    return this.#caller !== undefined;
  }

  /** From the next connection on: one that is open may be to the right store, and this be a mistake. */
  moveTo(address: ListenAddress): void {
    const text = JSON.stringify(address);
    if (this.#addresses.some((known) => JSON.stringify(known) === text)) return;
    this.#addresses = [address, ...this.#addresses.slice(0, 1)];
    this.#backoffMs = BACKOFF_MS_MIN;
  }

  send(note: PeerNote): void {
    if (this.#caller === undefined) return;
    this.#notes.push(note);
    this.#caller.speak();
  }

  compose(writer: FrameWriter): void {
    const notes = this.#notes;
    this.#notes = [];
    const waiting = this.#caller?.channel.connection.bufferedBytes ?? 0;
    if (waiting > WAITING_BYTES_MAX) return;
    for (const note of notes) writeNote(writer, note);
  }

  receive(): void {
    throw nonsense('an answer to what was no question');
  }

  async #connect(): Promise<void> {
    const records = this.#records && (await this.#records);
    if (this.#isClosed) return;
    const [address, ...others] = this.#addresses as [ListenAddress, ...ListenAddress[]];
    const identity = { ...this.#identity(), records };
    try {
      const caller = await openCaller(this.#env, this.#outbox, address, identity, this);
      if (this.#isClosed || caller.channel.isClosed) {
        caller.close();
        return;
      }
      this.#caller = caller;
      this.version = caller.node.version;
      this.#backoffMs = BACKOFF_MS_MIN;
      this.#tell('info', '');
    } catch (error) {
      this.#tell('warn', error instanceof Error ? error.message : String(error));
      if (this.#addresses[0] === address) this.#addresses = [...others, address];
      this.#connectLater();
    }
  }

  /** Half of the wait is drawn, so that stores do not call in step. */
  #connectLater(): void {
    if (this.#isClosed) return;
    const half = this.#backoffMs / 2;
    const waitMs = half + (half * this.#env.random.u32()) / 2 ** 32;
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS_MAX);
    this.#clock.setTimer(waitMs, () => {
      if (!this.#isClosed) void this.#connect();
    });
  }

  onClosed(reason: Error): void {
    this.#caller = undefined;
    this.#notes = [];
    this.#tell('warn', reason.message);
    this.#connectLater();
  }

  #tell(level: 'info' | 'warn', reason: string): void {
    if (reason === this.#toldReason || this.#isClosed) return;
    this.#toldReason = reason;
    const event = level === 'info' ? 'connected to a store' : 'no connection to a store';
    this.#env.log.write(level, event, { store: this.#identity().wantedStoreId, reason });
  }

  close(): void {
    this.#isClosed = true;
    this.#caller?.close();
  }
}
