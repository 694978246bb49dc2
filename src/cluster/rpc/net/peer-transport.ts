/**
 * The transport of Raft and other peer messages. It keeps one connection to each other store, and reconnects when one
 * breaks. The messages of one turn are sent together. Sending never blocks: a message that cannot be sent now is
 * dropped, and Raft retransmits it.
 */

import type { Env, ListenAddress } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import { addressOf, isWildcard } from '../address.js';
import { protocolViolation } from '../format.js';
import type { RecordHolder } from '../messages/cluster-record.js';
import { writePeerMessage } from '../messages/peer-codec.js';
import type { PeerMessage } from '../messages/peer.js';
import type { StoreAddress } from '../messages/status.js';
import type { Transport } from '../services.js';
import { type Caller, type CallerHost, type CallerIdentity, openCaller } from './caller.js';
import type { FrameWriter } from './frame-writer.js';
import { LinkLog } from './link-log.js';
import { ReconnectingLink } from './reconnecting-link.js';
import { TurnOutbox } from './turn-outbox.js';

export interface PeerTransportOptions extends Omit<CallerIdentity, 'wantedStoreId' | 'address' | 'records'> {
  /** Connections wait for it, so that a node never calls another one before it has read its own cluster record. */
  readonly records?: Promise<RecordHolder>;
  /** The addresses of the other stores, and the address that this store advertises. */
  readonly stores: readonly StoreAddress[];
}

/** Messages to a store are dropped while its connection has this much unsent data. */
const WAITING_BYTES_MAX = 16 * MIB;

/** The counters of all connections to other stores, with the names that they have in the stats. */
interface TransportCounters {
  messages_sent: number;
  /** Messages to a store without a connection, or with too much unsent data. */
  messages_dropped: number;
  connections_opened: number;
  /** Failed attempts to connect, and open connections that broke. */
  connection_failures: number;
}

export class PeerTransport implements Transport {
  clusterId: string;
  readonly #env: Env;
  readonly #outbox: TurnOutbox;
  readonly #options: PeerTransportOptions;
  readonly #links = new Map<number, PeerLink>();
  readonly #counters: TransportCounters = {
    messages_sent: 0,
    messages_dropped: 0,
    connections_opened: 0,
    connection_failures: 0,
  };
  #isClosed = false;

  /** Starts to connect to all stores, and reconnects until `close`. */
  constructor(env: Env, options: PeerTransportOptions) {
    this.clusterId = options.clusterId;
    this.#env = env;
    this.#outbox = new TurnOutbox(env.clock);
    this.#options = options;
    for (const { storeId, address } of options.stores) this.setAddress(storeId, address);
  }

  setAddress(toStore: number, address: string): void {
    if (toStore === this.#options.storeId || this.#isClosed) return;
    const link = this.#links.get(toStore);
    if (link !== undefined) link.moveTo(addressOf(address));
    else this.#links.set(toStore, this.#linkTo(toStore, addressOf(address)));
  }

  hurry(toStore: number): void {
    this.#links.get(toStore)?.hurry();
  }

  forget(toStore: number): void {
    this.#links.get(toStore)?.close();
    this.#links.delete(toStore);
  }

  #linkTo(wantedStoreId: number, address: ListenAddress): PeerLink {
    const { storeId, tls, secret, stores } = this.#options;
    const own = stores.find((store) => store.storeId === storeId)?.address ?? '';
    const isReached = own !== '' && !isWildcard(own);
    const identity = (): CallerIdentity => ({
      clusterId: this.clusterId,
      storeId,
      wantedStoreId,
      address: isReached ? own : '',
      tls,
      secret,
    });
    return new PeerLink(this.#env, this.#outbox, address, identity, this.#options.records, this.#counters);
  }

  send(toStore: number, message: PeerMessage): void {
    this.#links.get(toStore)?.send(message);
  }

  isConnected(toStore: number): boolean {
    return this.#links.get(toStore)?.isOpen ?? false;
  }

  /** Returns a number that differs for each connection to the store, or 0 if none is open. */
  connectionTo(toStore: number): number {
    const link = this.#links.get(toStore);
    return link?.isOpen === true ? link.connections : 0;
  }

  roundTripMsTo(toStore: number): number {
    return this.#links.get(toStore)?.roundTripMs ?? Infinity;
  }

  /** The object `transport` of the stats. */
  stats(): object {
    const links = [...this.#links.values()];
    const connected = links.filter(({ isOpen }) => isOpen).length;
    return {
      ...this.#counters,
      peers: { connected, disconnected: links.length - connected },
      unsent_bytes: links.reduce((sum, { unsentBytes }) => sum + unsentBytes, 0),
    };
  }

  /** Closes all connections, and drops the messages of this turn. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const link of this.#links.values()) link.close();
  }
}

class PeerLink implements CallerHost {
  /** Always true, so that a dead store is detected quickly even when no messages flow. */
  readonly isWaiting = true;
  /** How many connections have been opened. */
  connections = 0;
  /** The protocol version of the most recent connection. */
  #protocol = 0;
  readonly #link: ReconnectingLink<Caller>;
  /** The address to try next, followed by at most one previous address of the store. */
  #addresses: readonly ListenAddress[];
  #notes: PeerMessage[] = [];
  readonly #counters: TransportCounters;

  constructor(
    env: Env,
    outbox: TurnOutbox,
    address: ListenAddress,
    identity: () => CallerIdentity,
    records: Promise<RecordHolder> | undefined,
    counters: TransportCounters,
  ) {
    this.#counters = counters;
    this.#addresses = [address];
    let dialed = address;
    this.#link = new ReconnectingLink(env, {
      log: new LinkLog(env, 'a store', { store: identity().wantedStoreId }),
      records,
      dial: (holder) => {
        dialed = this.#addresses[0] as ListenAddress;
        return openCaller(env, outbox, dialed, { ...identity(), records: holder }, this);
      },
      callerOf: (caller) => caller,
      onOpen: (caller) => {
        this.connections++;
        counters.connections_opened++;
        this.#protocol = caller.node.version;
      },
      onFailure: (_, wasOpen) => {
        counters.connection_failures++;
        const [first, ...others] = this.#addresses;
        if (!wasOpen && first === dialed) this.#addresses = [...others, dialed];
      },
    });
  }

  get isOpen(): boolean {
    return this.#link.connection !== undefined;
  }

  get roundTripMs(): number {
    return this.#link.connection?.roundTripMs ?? Infinity;
  }

  get unsentBytes(): number {
    return this.#link.connection?.channel.connection.bufferedBytes ?? 0;
  }

  /**
   * Uses a new address from the next connection on. An open connection stays, because the new address may be a mistake.
   */
  moveTo(address: ListenAddress): void {
    const text = JSON.stringify(address);
    if (this.#addresses.some((known) => JSON.stringify(known) === text)) return;
    this.#addresses = [address, ...this.#addresses.slice(0, 1)];
    this.#link.backoff.reset();
  }

  hurry(): void {
    this.#link.hurry();
  }

  send(message: PeerMessage): void {
    const caller = this.#link.connection;
    if (caller === undefined) {
      this.#counters.messages_dropped++;
      return;
    }
    this.#notes.push(message);
    caller.scheduleFlush();
  }

  compose(writer: FrameWriter): void {
    const notes = this.#notes;
    this.#notes = [];
    if (this.unsentBytes > WAITING_BYTES_MAX) {
      this.#counters.messages_dropped += notes.length;
      return;
    }
    this.#counters.messages_sent += notes.length;
    for (const message of notes) writePeerMessage(writer, message, this.#protocol);
  }

  receive(): void {
    throw protocolViolation('an unexpected message on a one-way connection');
  }

  onClosed(reason: Error): void {
    this.#counters.messages_dropped += this.#notes.length;
    this.#notes = [];
    this.#link.onLost(reason);
  }

  close(): void {
    this.#link.close();
  }
}
