/**
 * A connection as who calls has it: greets the node, proves the secret, and then speaks for a host. It sends pings when it
 * hears nothing, closes when they stay unanswered, and keeps the node's clock as it was heard last.
 */
import type { ClientTls, Env, ListenAddress, SharedSecret, Timer } from '../../base/env.js';
import { IoError, NokvError } from '../../base/errors.js';
import { Channel, type ChannelHost } from './channel.js';
import type { ClusterRecord, RecordHolder } from '../messages/cluster-record.js';
import type { FieldReader } from '../messages/field-reader.js';
import {
  FRAME_BYTES_MAX_ANSWER,
  KIND_PING,
  KIND_PONG,
  KIND_PROOF,
  KIND_RECORD,
  KIND_REFUSAL,
  KIND_WELCOME,
  NODE_SILENCE_MS_MAX,
  nonsense,
  OPENING_MS_MAX,
  PING_IDLE_MS,
  PING_MS,
  VERSION_MAX,
  VERSION_MIN,
} from '../format.js';
import type { FrameWriter } from './frame-writer.js';
import {
  helloFrame,
  messageOf,
  proofFrame,
  proofOf,
  readProof,
  readRefusal,
  readWelcome,
  type Welcome,
} from './handshake.js';
import { NO_HOLDER, RecordExchange } from './record-exchange.js';
import type { TurnOutbox } from './turn-outbox.js';

/** Who calls whom. */
export interface CallerIdentity {
  /** '': any cluster. */
  readonly clusterId: string;
  /** 0: a client. */
  readonly storeId: number;
  /** 0: any store. */
  readonly wantedStoreId: number;
  /** Where others reach the caller; absent: nobody calls it. */
  readonly address?: string;
  /** Checks the cluster record of the node. Without it, every identity is accepted. */
  readonly records?: RecordHolder | undefined;
  readonly tls: ClientTls | undefined;
  readonly secret: SharedSecret | undefined;
}

/** Who has something to say. */
export interface CallerHost {
  /** Somebody waits for the node: its silence matters. */
  readonly isWaiting: boolean;
  compose(writer: FrameWriter): void;
  /** @throws NokvError to end the connection */
  receive(kind: number, fields: FieldReader): void;
  /** The last call. */
  onClosed(reason: Error): void;
}

/** Clocks of two machines differ by less than this in their pace. */
const DRIFT = 0.001;

/**
 * Connects, and resolves when the node may be asked.
 * @throws IoError; NokvError NOKV_REFUSED when they do not belong together, NOKV_BUSY
 */
export async function openCaller(
  env: Env,
  outbox: TurnOutbox,
  address: ListenAddress,
  identity: CallerIdentity,
  host: CallerHost,
): Promise<Caller> {
  if (env.net?.dial === undefined) {
    throw new NokvError('NOKV_INVALID', 'Cannot connect: there is no network');
  }
  const callers: Caller[] = [];
  await env.net.dial(address, identity.tls, OPENING_MS_MAX, (connection) => {
    const caller = new Caller(env, identity, host);
    callers.push(caller);
    caller.channel = new Channel(connection, env.clock, outbox, caller);
    return caller.channel;
  });
  const caller = callers[0] as Caller;
  await caller.greet();
  return caller;
}

export class Caller implements ChannelHost {
  /** Set before anything happens. */
  channel!: Channel;
  readonly #env: Env;
  readonly #identity: CallerIdentity;
  readonly #host: CallerHost;
  #hello: Uint8Array;
  /** undefined until the node has said who it is. */
  #welcome: Welcome | undefined;
  #expectedProof: Uint8Array | undefined;
  /** Set when the connection opens. */
  #records: RecordExchange | undefined;
  #opening: { readonly resolve: () => void; readonly reject: (reason: Error) => void } | undefined;
  #isOpen: boolean;
  #timer: Timer | undefined;
  /** When the ping was sent that is unanswered; 0: there is none. */
  #pingedMs: number;
  #hasPing: boolean;
  /** What had not gone out at the last look. */
  #waitingBytes: number;
  #nodeClockMs: number;
  #nodeClockHeardMs: number;

  constructor(env: Env, identity: CallerIdentity, host: CallerHost) {
    this.#env = env;
    this.#identity = identity;
    this.#host = host;
    this.#hello = new Uint8Array(0);
    this.#welcome = undefined;
    this.#expectedProof = undefined;
    this.#records = undefined;
    this.#opening = undefined;
    this.#isOpen = false;
    this.#timer = undefined;
    this.#pingedMs = 0;
    this.#hasPing = false;
    this.#waitingBytes = 0;
    this.#nodeClockMs = 0;
    this.#nodeClockHeardMs = 0;
  }

  /** Who answers. Requires: open. */
  get node(): Welcome {
    return this.#welcome as Welcome;
  }

  /** The last cluster record that the node sent. Requires: open. */
  get record(): ClusterRecord {
    return (this.#records as RecordExchange).remote.record;
  }

  /** A moment of our monotonic clock in the node's, never later than it was. */
  nodeClockAt(ms: number): number {
    const since = ms - this.#nodeClockHeardMs;
    return this.#nodeClockMs + since * (since > 0 ? 1 - DRIFT : 1 + DRIFT);
  }

  /** The node said this in what has just arrived. */
  hearClock(clockMs: number): void {
    this.#nodeClockMs = clockMs;
    this.#nodeClockHeardMs = this.channel.heardMs;
  }

  greet(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.channel.isClosed) {
        reject(this.#lost());
        return;
      }
      this.#opening = { resolve, reject };
      const frame = helloFrame({ address: '', ...this.#identity }, this.#env.random);
      this.#hello = messageOf(frame);
      this.#timer = this.#env.clock.setTimer(OPENING_MS_MAX, () => this.close(this.#silence()));
      this.channel.connection.write(frame);
    });
  }

  close(reason?: Error): void {
    this.channel.close(reason);
  }

  speak(): void {
    this.channel.speak();
  }

  receive(kind: number, fields: FieldReader): void {
    if (!this.#isOpen) {
      this.#open(kind, fields);
      return;
    }
    if (kind === KIND_RECORD) {
      this.#records?.receive(fields);
      return;
    }
    if (kind !== KIND_PONG) {
      this.#host.receive(kind, fields);
      return;
    }
    fields.read();
    const clockMs = fields.clock();
    fields.finish();
    this.hearClock(clockMs);
  }

  received(): void {
    this.#pingedMs = 0;
  }

  #open(kind: number, fields: FieldReader): void {
    if (kind === KIND_REFUSAL) throw readRefusal(fields);
    const { secret } = this.#identity;
    if (this.#welcome === undefined) {
      if (kind !== KIND_WELCOME) throw nonsense('no greeting');
      const said = fields.bytes.slice(fields.at - 5, fields.end);
      const welcome = readWelcome(fields);
      this.#check(welcome);
      this.#welcome = welcome;
      this.hearClock(welcome.clockMs);
      if (secret !== undefined) {
        this.#expectedProof = proofOf(secret, 'node', this.#hello, said);
        const proof = proofOf(secret, 'caller', this.#hello, said);
        this.channel.connection.write(proofFrame(proof));
        return;
      }
    } else if (
      kind !== KIND_PROOF ||
      !readProof(fields, this.#expectedProof ?? new Uint8Array(0))
    ) {
      throw refused('the node does not know the secret', 'Check the address and the secret');
    }
    this.#exchangeRecords();
    this.channel.allow(FRAME_BYTES_MAX_ANSWER);
    this.#isOpen = true;
    this.#timer?.cancel();
    this.#lookSoon();
    this.#opening?.resolve();
  }

  /** Runs after the proofs, so that only an authenticated node can change the holder's record. */
  #exchangeRecords(): void {
    const { storeId, version: protocol, record } = this.node;
    const { records = NO_HOLDER, storeId: ownStoreId } = this.#identity;
    this.#records = new RecordExchange(records, { storeId, protocol, record }, ownStoreId !== 0);
    this.#records.check();
    if (this.#records.isDue) this.speak();
  }

  /** The own record may have changed: the node gets it, and must still fit it. */
  #recheckRecords(): void {
    try {
      this.#records?.check();
      if (this.#records?.isDue === true) this.speak();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.close(error);
    }
  }

  #check({ version, clusterId, storeId, needsProof }: Welcome): void {
    const { clusterId: wanted, wantedStoreId, secret } = this.#identity;
    if (version < VERSION_MIN || version > VERSION_MAX) throw nonsense('an unknown version');
    if (wanted !== '' && clusterId !== wanted) {
      throw refused(`the node belongs to cluster ${clusterId}`, 'Check the address');
    }
    if (wantedStoreId !== 0 && storeId !== wantedStoreId) {
      throw refused(`the node is store ${storeId}, not ${wantedStoreId}`, 'Check the addresses');
    }
    if (needsProof && secret === undefined) {
      throw refused('the node asks for a secret', 'Give the secret of the cluster');
    }
    if (!needsProof && secret !== undefined) {
      const hint = 'Check the address; give the secret to the node, or to nobody';
      throw refused('the node asks for no secret', hint);
    }
  }

  #silence(): Error {
    const { remoteAddress } = this.channel.connection;
    const hint = 'The node is stopped, overloaded or cut off; or something else listens there';
    return new IoError({ op: 'connect', path: remoteAddress, errno: 'ETIMEDOUT' }, { hint });
  }

  #lookSoon(): void {
    this.#timer = this.#env.clock.setTimer(PING_MS, () => {
      this.#look();
      if (!this.channel.isClosed) this.#recheckRecords();
      if (!this.channel.isClosed) this.#lookSoon();
    });
  }

  /** Has the node been silent for too long? What still goes out may keep its answer back. */
  #look(): void {
    const nowMs = this.#env.clock.monotonicMs();
    const waiting = this.channel.connection.bufferedBytes;
    const isMoving = waiting < this.#waitingBytes;
    this.#waitingBytes = waiting;
    if (this.#pingedMs > 0) {
      if (isMoving) this.#pingedMs = nowMs;
      if (nowMs - this.#pingedMs >= NODE_SILENCE_MS_MAX) this.close(this.#silence());
      return;
    }
    const silentMs = nowMs - this.channel.heardMs;
    if (silentMs < (this.#host.isWaiting ? PING_MS : PING_IDLE_MS)) return;
    this.#pingedMs = nowMs;
    this.#hasPing = true;
    this.speak();
  }

  compose(writer: FrameWriter): void {
    this.#records?.compose(writer);
    if (this.#hasPing) {
      this.#hasPing = false;
      writer.begin(KIND_PING);
      writer.varint(0);
      writer.end();
    }
    this.#host.compose(writer);
  }

  onDrain(): void {
    return;
  }

  onClosed(given: Error | undefined): void {
    this.#timer?.cancel();
    const isReset = given === undefined || (given instanceof IoError && !this.#isOpen);
    const reason = isReset ? this.#lost() : given;
    if (this.#isOpen) this.#host.onClosed(reason);
    else this.#opening?.reject(reason);
  }

  #lost(): Error {
    const path = this.channel.connection.remoteAddress;
    // A node that misses TLS, or a certificate, says no more than this.
    const wish = this.#identity.tls === undefined ? 'speaks TLS only' : 'asks for a certificate';
    const hint = this.#isOpen ? 'The node has gone' : `The node has gone, or ${wish}`;
    return new IoError({ op: 'read', path, errno: 'ECONNRESET' }, { hint });
  }
}

function refused(reason: string, hint: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot connect: ${reason}`, { hint });
}
