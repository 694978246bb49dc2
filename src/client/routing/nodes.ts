/**
 * The nodes of a cluster as a client knows them: their addresses, which of them leads which region, and a connection to each that is
 * asked. Nodes tell of the others. One that cannot be reached is left alone for a while, longer each time.
 */
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { addressOf } from '../../rpc/address.js';
import type { Answer, NodeStatus, Request, StoreAddress } from '../../rpc/messages/calls.js';
import type { Caller, CallerIdentity } from '../../rpc/net/caller.js';
import { type Asker, ClientConnection } from '../../rpc/net/client-connection.js';
import {
  ClientRecord,
  type ClusterRecord,
  type RecordHolder,
} from '../../rpc/messages/cluster-record.js';
import { TurnOutbox } from '../../rpc/net/turn-outbox.js';
import { Routes } from './routes.js';

const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 1_000;
/** The leader is waited for so long, while it does not answer a call; then others are asked who leads. */
const PATIENCE_MS = 300;
/** A leader that is waited for says something in this time: at least that it is there. */
const LEADER_SILENCE_MS = 1_200;
/** Between two questions to all who leads. */
const ASK_AROUND_MS = 500;
/** How long a node has to tell of the others. */
const STATUS_MS = 5_000;

/** Where a node may be reached. */
class Place {
  readonly address: string;
  /** 0: not known yet. */
  storeId: number;
  connection: ClientConnection | undefined;
  /** Since when a connection is being made; 0: none is. */
  connectingMs: number;
  backoffMs: number;
  /** Not before. */
  retryMs: number;

  constructor(address: string, storeId: number) {
    this.address = address;
    this.storeId = storeId;
    this.connection = undefined;
    this.connectingMs = 0;
    this.backoffMs = BACKOFF_MS_MIN;
    this.retryMs = 0;
  }
}

export class Nodes {
  readonly #env: Env;
  readonly #outbox: TurnOutbox;
  #identity: CallerIdentity;
  /** Binds all connections to one cluster. */
  readonly #records: RecordHolder;
  readonly #places: Place[];
  readonly routes: Routes;
  /** Of the next place to ask while nobody is known to lead. */
  #next: number;
  #askedAroundMs: number;
  /** Called when a node has told how it is doing. */
  #waiting: (() => void)[];
  /** Why the last connection failed. */
  lastFailure: Error | undefined;
  #isClosed: boolean;
  readonly #onReady: () => void;

  /** `onReady` is called when there is a connection more. */
  constructor(
    env: Env,
    addresses: readonly string[],
    identity: CallerIdentity,
    onReady: () => void,
  ) {
    this.#env = env;
    this.#outbox = new TurnOutbox(env.clock);
    this.#records = identity.records ?? new ClientRecord();
    this.#identity = { ...identity, records: this.#records };
    this.#places = addresses.map((address) => new Place(address, 0));
    this.#next = env.random.u32() % addresses.length;
    this.routes = new Routes();
    this.#askedAroundMs = 0;
    this.#waiting = [];
    this.lastFailure = undefined;
    this.#isClosed = false;
    this.#onReady = onReady;
  }

  /** The cluster record as the nodes have sent it. They send every change within a second. */
  get record(): ClusterRecord {
    return this.#records.record;
  }

  /** Set if no node is connected and the last one refused this client. It explains a timeout better than a lost connection does. */
  get refusal(): Error | undefined {
    const isCutOff = this.#places.every(({ connection }) => connection === undefined);
    return isCutOff && hasCode(this.lastFailure, 'NOKV_REFUSED') ? this.lastFailure : undefined;
  }

  /** Resolves when one of the addresses has told of the cluster. @throws what the last one failed with, when none did */
  async reach(): Promise<void> {
    const reaching = this.#places.map(async (place) => {
      await this.#connect(place);
      if (place.connection !== undefined) await this.#askStatus(place.connection);
    });
    await Promise.any(reaching).catch(() => {
      throw this.lastFailure as Error;
    });
  }

  /**
   * Where to ask now for a region; undefined: a connection is being made, or has to wait. `isForAnybody`: any of its stores may answer.
   */
  connection(regionId: number, isForAnybody = false): ClientConnection | undefined {
    const nowMs = this.#env.clock.monotonicMs();
    const leader = isForAnybody ? undefined : this.#leader(regionId, nowMs);
    if (leader === undefined) return this.#anybody(regionId, nowMs);
    return leader.connection;
  }

  /** What the clocks of those that are connected showed at a moment of now: never later. */
  clocksAt(ms: number): Map<Caller, number> {
    const callers = this.#places.flatMap(({ connection }) => connection?.caller ?? []);
    return new Map(callers.map((caller) => [caller, caller.nodeClockAt(ms)]));
  }

  /** The place of who leads, if it is connected or soon will be. */
  #leader(regionId: number, nowMs: number): Place | undefined {
    const { store } = this.routes.leadOf(regionId);
    if (store === 0) return undefined;
    const places = this.#places.filter(({ storeId }) => storeId === store);
    const open = places.find(({ connection }) => connection !== undefined);
    if (open !== undefined) return open;
    for (const place of places) this.#maybeConnect(place, nowMs);
    return places.find(
      ({ connectingMs }) => connectingMs > 0 && nowMs - connectingMs < PATIENCE_MS,
    );
  }

  /** The next that is connected and says something; those that come before it may be the next time. */
  #anybody(regionId: number, nowMs: number): ClientConnection | undefined {
    const { stores = [] } = this.routes.byId(regionId) ?? {};
    for (let i = 0; i < this.#places.length; i++) {
      const place = this.#places[(this.#next + i) % this.#places.length] as Place;
      // Who surely does not have the region need not be asked.
      if (stores.length > 0 && place.storeId !== 0 && !stores.includes(place.storeId)) continue;
      if (place.connection === undefined) this.#maybeConnect(place, nowMs);
      else if (!isSilent(place.connection, nowMs)) return place.connection;
    }
    return undefined;
  }

  #maybeConnect(place: Place, nowMs: number): void {
    if (place.connectingMs > 0 || place.retryMs > nowMs || this.#isClosed) return;
    this.#connect(place).catch(() => undefined);
  }

  /** The one that was asked could not say who leads, or where that is: the next one is asked. */
  passOver(connection: ClientConnection, regionId: number): void {
    const at = this.#places.findIndex((place) => place.connection === connection);
    this.routes.forgetLead(regionId, this.#places[at]?.storeId ?? 0);
    this.#next = (at + 1) % this.#places.length;
    // The region may have gone to stores of which nobody has told yet.
    this.#askAround([], this.#env.clock.monotonicMs());
  }

  #askAround(others: readonly Place[], nowMs: number): void {
    if (nowMs - this.#askedAroundMs < ASK_AROUND_MS) return;
    this.#askedAroundMs = nowMs;
    this.#askAll(others, nowMs);
  }

  /**
   * A leader that is frozen or cut off says nothing, and its connection breaks only after a while: the others are asked who leads.
   * Returns whether what was asked there for a region is to be asked again, because it is silent although another node leads by now.
   */
  lookAround(nowMs: number): IsStuck | undefined {
    const silent = this.#places.filter(
      ({ connection }) => connection !== undefined && isSilent(connection, nowMs),
    );
    if (silent.length === 0) return undefined;
    this.#askAround(silent, nowMs);
    return (connection, regionId) =>
      silent.some(
        (place) =>
          place.connection === connection && place.storeId !== this.routes.leadOf(regionId).store,
      );
  }

  /** Asks all nodes how they are doing: some range has changed, or nobody has told of it yet. Resolves when one has answered. */
  refresh(): Promise<void> {
    this.#askAll([], this.#env.clock.monotonicMs());
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
    });
  }

  #askAll(others: readonly Place[], nowMs: number): void {
    for (const place of this.#places) {
      if (place.connection === undefined) this.#maybeConnect(place, nowMs);
      else if (!others.includes(place)) void this.#askStatus(place.connection);
    }
  }

  /** Resolves when it has answered, or will not. */
  #askStatus(connection: ClientConnection): Promise<void> {
    return new Promise((resolve) => {
      connection.ask(
        new StatusAsker((status) => {
          if (status !== undefined) this.#learn(status);
          resolve();
        }),
      );
    });
  }

  /** What an answer says of the leader of a region. Returns whether another node is to be asked now. */
  hear({ leaderStore, term }: Answer, connection: ClientConnection, regionId: number): boolean {
    // Of one that is not said, when there are several.
    if (regionId === 0 && this.routes.list.length > 0) return false;
    if (leaderStore === 0 || term < this.routes.leadOf(regionId).term) return false;
    this.routes.hear(regionId, leaderStore, term);
    return leaderStore !== connection.caller.node.storeId;
  }

  async #connect(place: Place): Promise<void> {
    place.connectingMs = this.#env.clock.monotonicMs() + 1e-3;
    try {
      const connection = await ClientConnection.open(
        this.#env,
        this.#outbox,
        addressOf(place.address),
        this.#identity,
        (_, reason) => this.#failed(place, reason),
      );
      this.#opened(place, connection);
    } catch (error) {
      this.#failed(place, error);
      throw error;
    } finally {
      place.connectingMs = 0;
    }
  }

  #opened(place: Place, connection: ClientConnection): void {
    if (this.#isClosed) {
      connection.caller.close();
      return;
    }
    const { clusterId, storeId } = connection.caller.node;
    const { clusterId: wanted } = this.#identity;
    if (wanted !== '' && clusterId !== wanted) {
      // This connection was opened beside the first one, before the name was known.
      connection.caller.close();
      const message = `Cannot connect: the node belongs to cluster ${clusterId}`;
      throw new NokvError('NOKV_REFUSED', message, { hint: 'Check the addresses' });
    }
    // From now on a node of another cluster is none of ours.
    this.#identity = { ...this.#identity, clusterId };
    place.storeId = storeId;
    place.backoffMs = BACKOFF_MS_MIN;
    place.connection = connection;
    void this.#askStatus(connection);
    this.#onReady();
  }

  #failed(place: Place, reason: unknown): void {
    this.lastFailure = reason instanceof Error ? reason : new Error(String(reason));
    place.connection = undefined;
    place.retryMs = this.#env.clock.monotonicMs() + place.backoffMs;
    place.backoffMs = Math.min(2 * place.backoffMs, BACKOFF_MS_MAX);
  }

  /** An address that the user gave is kept beside the one that the store has: either may be the one that works from here. */
  #learn(status: NodeStatus): void {
    for (const { storeId, address } of status.stores) this.#add({ storeId, address });
    this.routes.learn(status);
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #add({ storeId, address }: StoreAddress): void {
    const known = this.#places.find((place) => place.address === address);
    if (known === undefined) this.#places.push(new Place(address, storeId));
    else if (known.storeId === 0) known.storeId = storeId;
  }

  close(): void {
    this.#isClosed = true;
    for (const { connection } of this.#places) connection?.caller.close();
  }
}

/** Of a call for a region that was asked there. */
export type IsStuck = (connection: ClientConnection, regionId: number) => boolean;

function isSilent(connection: ClientConnection, nowMs: number): boolean {
  return connection.silenceMs(nowMs) > LEADER_SILENCE_MS;
}

/** Asks a node what it knows; no answer is no harm. */
class StatusAsker implements Asker {
  readonly #learn: (status: NodeStatus | undefined) => void;

  constructor(learn: (status: NodeStatus | undefined) => void) {
    this.#learn = learn;
  }

  request(): Request {
    const call = { kind: 'status' } as const;
    return { leftMs: STATUS_MS, regionId: 0, rangeVersion: 0, term: 0, command: undefined, call };
  }

  answered({ result }: Answer): void {
    this.#learn(result?.kind === 'status' ? result.status : undefined);
  }

  unanswered(): void {
    this.#learn(undefined);
  }
}
