/**
 * The client side of a connection to a node. It performs the handshake, and then carries the messages of its host. It
 * pings a silent node, closes the connection if the pings get no reply, and keeps an estimate of the node's monotonic
 * clock.
 */

import type { Env, ListenAddress, Timer } from '../../../base/env.js';
import { IoError, NokvError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import {
  FRAME_BYTES_MAX_RESPONSE,
  KIND_CATALOG,
  KIND_PING,
  KIND_PONG,
  KIND_RECORD,
  KIND_REFUSAL,
  KIND_WELCOME,
  NODE_SILENCE_MS_MAX,
  protocolViolation,
  OPENING_MS_MAX,
  PING_IDLE_MS,
  PING_MS,
} from '../format.js';
import type { ClusterRecord, RecordHolder } from '../messages/cluster-record.js';
import type { FieldReader } from '../messages/field-reader.js';
import { type CallerCredentials, CallerLogin, refused } from './caller-login.js';
import { Channel, type ChannelHost } from './channel.js';
import type { FrameWriter } from './frame-writer.js';
import {
  helloFrame,
  messageIn,
  messageOf,
  programNameOf,
  readRefusal,
  readWelcome,
  type Welcome,
} from './handshake.js';
import { explainRefusal } from './protocol-version.js';
import { NO_HOLDER, RecordExchange } from './record-exchange.js';
import type { TurnOutbox } from './turn-outbox.js';

/** The identity and credentials of a caller, and the node that it expects. */
export interface CallerIdentity extends CallerCredentials {
  /** An empty string accepts any cluster. */
  readonly clusterId: string;
  /** The caller's store id, or 0 for a client. */
  readonly storeId: number;
  /** The store that the caller expects at the address. 0 accepts any store. */
  readonly wantedStoreId: number;
  /** The address that the caller advertises to other stores. Clients have none. */
  readonly address?: string;
  /** Checks the cluster record of the node. Without it, every identity is accepted. */
  readonly records?: RecordHolder | undefined;
}

/** The user of a connection, which supplies the outgoing messages and handles the incoming ones. */
export interface CallerHost {
  /** True while the host waits for the node. The connection then pings more often. */
  readonly isWaiting: boolean;
  compose(writer: FrameWriter): void;
  /** Handles one message. @throws NokvError to close the connection */
  receive(kind: number, fields: FieldReader): void;
  /** Called once when an open connection has closed. No other method is called afterwards. */
  onClosed(reason: Error): void;
}

/** The relative drift between the clocks of two machines in normal operation, at most. */
const USUAL_DRIFT = 0.001;
/**
 * The same while their clocks are being corrected. chrony slews a clock by up to 8.3 %, and the monotonic clock
 * follows.
 */
export const WORST_DRIFT = 0.25;

/**
 * Connects to a node, and resolves when the handshake is complete.
 * @throws IoError; NokvError NOKV_REFUSED for the wrong cluster, store or secret; NOKV_DENIED for a failed login;
 * NOKV_BUSY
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
  await caller.handshake();
  return caller;
}

export class Caller implements ChannelHost {
  /** `openCaller` sets it before any other use. */
  channel!: Channel;
  /**
   * The shortest round trip that has been measured. It shows the distance of the node, whereas longer ones include
   * queueing.
   */
  roundTripMs = Infinity;
  readonly #env: Env;
  readonly #identity: CallerIdentity;
  readonly #host: CallerHost;
  #hello: Uint8Array = new Uint8Array(0);
  /** Undefined until the node's welcome message has arrived. */
  #welcome: Welcome | undefined = undefined;
  /** Set together with `#welcome`. */
  #login: CallerLogin | undefined = undefined;
  /** Set when the connection opens. */
  #records: RecordExchange | undefined = undefined;
  #opening: { readonly resolve: () => void; readonly reject: (reason: Error) => void } | undefined = undefined;
  #isOpen = false;
  #timer: Timer | undefined = undefined;
  /** When the outstanding ping was sent, or 0 if there is none. */
  #pingedMs = 0;
  #hasPing = false;
  /** The number of the last ping, which its pong repeats, and the time at which it was encoded. */
  #lastPing = { number: 0, sentMs: 0 };
  /** The size of the socket's send buffer at the previous liveness check. */
  #waitingBytes = 0;
  #nodeClockMs = 0;
  #nodeClockHeardMs = 0;

  constructor(env: Env, identity: CallerIdentity, host: CallerHost) {
    this.#env = env;
    this.#identity = identity;
    this.#host = host;
  }

  /** The node's welcome message. Requires an open connection. */
  get node(): Welcome {
    return this.#welcome as Welcome;
  }

  /** The last cluster record that the node sent. Requires: open. */
  get record(): ClusterRecord {
    return (this.#records as RecordExchange).remote.record;
  }

  /**
   * Converts a time of the local monotonic clock to the node's. The result is a lower bound if the clocks drift by at
   * most `drift`.
   */
  nodeClockAt(ms: number, drift = USUAL_DRIFT): number {
    const since = ms - this.#nodeClockHeardMs;
    return this.#nodeClockMs + since * (since > 0 ? 1 - drift : 1 + drift);
  }

  /** The number with which this caller passes the gate of a restore, if it is that restore. */
  get restoreRun(): number | undefined {
    return this.#identity.records?.restoreRun;
  }

  /** Records a reading of the node's clock from the input that has just arrived. */
  recordClock(clockMs: number): void {
    this.#nodeClockMs = clockMs;
    this.#nodeClockHeardMs = this.channel.receivedMs;
  }

  /** Records that the input which has just arrived answers a message that was sent at `sentMs` or later. */
  recordRoundTrip(sentMs: number): void {
    this.roundTripMs = Math.min(this.roundTripMs, this.channel.receivedMs - sentMs);
  }

  handshake(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.channel.isClosed) {
        reject(this.#lost());
        return;
      }
      this.#opening = { resolve, reject };
      const address = this.#identity.storeId === 0 ? programNameOf(this.#env.host) : '';
      const frame = helloFrame({ address, ...this.#identity }, this.#env.random);
      this.#hello = messageOf(frame);
      this.#timer = this.#env.clock.setTimer(OPENING_MS_MAX, () => this.close(this.#silence()));
      this.channel.connection.write(frame);
    });
  }

  close(reason?: Error): void {
    this.channel.close(reason);
  }

  scheduleFlush(): void {
    this.channel.scheduleFlush();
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
    if (kind === KIND_CATALOG) {
      this.#records?.receiveCatalog(fields);
      return;
    }
    if (kind !== KIND_PONG) {
      this.#host.receive(kind, fields);
      return;
    }
    const number = fields.read();
    const clockMs = fields.clock();
    fields.finish();
    this.recordClock(clockMs);
    if (number === this.#lastPing.number) this.recordRoundTrip(this.#lastPing.sentMs);
  }

  received(): void {
    this.#pingedMs = 0;
  }

  #open(kind: number, fields: FieldReader): void {
    if (kind === KIND_REFUSAL) throw explainRefusal(readRefusal(fields));
    if (this.#login === undefined) {
      if (kind !== KIND_WELCOME) throw protocolViolation('no greeting');
      const greeting = { hello: this.#hello, welcome: messageIn(fields) };
      const welcome = readWelcome(fields);
      this.#check(welcome);
      this.#welcome = welcome;
      this.recordClock(welcome.clockMs);
      this.#login = new CallerLogin(this.#env, this.channel, greeting);
      if (!this.#login.begin(welcome, this.#identity, this.#identity.storeId !== 0)) return;
    } else if (!this.#login.receive(kind, fields)) {
      return;
    }
    this.#exchangeRecords();
    this.channel.allow(FRAME_BYTES_MAX_RESPONSE);
    this.#isOpen = true;
    this.#timer?.cancel();
    this.#scheduleCheck();
    this.#opening?.resolve();
  }

  /** Runs after the proofs, so that only an authenticated node can change the holder's record. */
  #exchangeRecords(): void {
    const { storeId, version: protocol, record } = this.node;
    const { records = NO_HOLDER, storeId: ownStoreId } = this.#identity;
    this.#records = new RecordExchange(records, { storeId, protocol, record }, ownStoreId !== 0);
    this.#records.check();
    if (this.#records.isDue) this.scheduleFlush();
  }

  /**
   * A node that has only the old secret keeps this connection open after a rotation. It would go on receiving Raft
   * entries and could send a catalog, so the calling node has to close the connection.
   */
  #recheckSecret(): void {
    if (this.#identity.storeId === 0 || this.#login?.isSecretRetired !== true) return;
    this.close(refused('the secret of the connection is retired', 'Give all nodes the new secret'));
  }

  /** The local record may have changed. Checks the node against it again, and sends it to the node. */
  #recheckRecords(): void {
    try {
      this.#records?.check();
      if (this.#records?.isDue === true) this.scheduleFlush();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.close(error);
    }
  }

  #check({ version, clusterId, storeId }: Welcome): void {
    const { clusterId: wanted, wantedStoreId } = this.#identity;
    if (version < VERSIONS.wire.oldest || version > VERSIONS.wire.newest) throw protocolViolation('an unknown version');
    if (wanted !== '' && clusterId !== wanted) {
      throw refused(`the node belongs to cluster ${clusterId}`, 'Check the address');
    }
    if (wantedStoreId !== 0 && storeId !== wantedStoreId) {
      throw refused(`the node is store ${storeId}, not ${wantedStoreId}`, 'Check the addresses');
    }
  }

  #silence(): Error {
    const { remoteAddress } = this.channel.connection;
    const hint = 'The node is stopped, overloaded or cut off; or something else listens there';
    return new IoError({ op: 'connect', path: remoteAddress, errno: 'ETIMEDOUT' }, { hint });
  }

  #scheduleCheck(): void {
    this.#timer = this.#env.clock.setTimer(PING_MS, () => {
      this.#checkLiveness();
      if (!this.channel.isClosed) this.#recheckSecret();
      if (!this.channel.isClosed) this.#recheckRecords();
      if (!this.channel.isClosed) this.#scheduleCheck();
    });
  }

  /**
   * Pings a silent node, and closes the connection if the ping times out. While the send buffer drains, the ping may
   * still be queued behind other data, so its timeout restarts.
   */
  #checkLiveness(): void {
    const nowMs = this.#env.clock.monotonicMs();
    const waiting = this.channel.connection.bufferedBytes;
    const isMoving = waiting < this.#waitingBytes;
    this.#waitingBytes = waiting;
    if (this.#pingedMs > 0) {
      if (isMoving) this.#pingedMs = nowMs;
      if (nowMs - this.#pingedMs >= NODE_SILENCE_MS_MAX) this.close(this.#silence());
      return;
    }
    const silentMs = nowMs - this.channel.receivedMs;
    if (silentMs < (this.#host.isWaiting ? PING_MS : PING_IDLE_MS)) return;
    this.#pingedMs = nowMs;
    this.#hasPing = true;
    this.scheduleFlush();
  }

  compose(writer: FrameWriter): void {
    this.#records?.compose(writer);
    if (this.#hasPing) {
      this.#hasPing = false;
      const number = this.#lastPing.number + 1;
      this.#lastPing = { number, sentMs: this.#env.clock.monotonicMs() };
      writer.begin(KIND_PING);
      writer.varint(number);
      writer.end();
    }
    this.#host.compose(writer);
  }

  onDrain(): void {
    return;
  }

  onClosed(given: Error | undefined): void {
    this.#timer?.cancel();
    const isCutShort = given instanceof IoError && given.errno !== 'ETIMEDOUT' && !this.#isOpen;
    const isReset = given === undefined || isCutShort;
    const reason = isReset ? this.#lost() : given;
    if (this.#isOpen) this.#host.onClosed(reason);
    else this.#opening?.reject(reason);
  }

  #lost(): Error {
    const { remoteAddress: path, certificateProblem } = this.channel.connection;
    // A node that requires TLS or a valid client certificate just resets the connection, so the error names those
    // causes.
    const { tls } = this.#identity;
    const ofCertificate =
      tls?.cert === undefined ? 'asks for a certificate' : 'rejects the certificate of this side; its log says why';
    const requirement = tls === undefined ? 'speaks TLS only' : ofCertificate;
    const hint = this.#isOpen
      ? 'The node has closed the connection'
      : `The node has closed the connection, or ${requirement}`;
    const reason = this.#welcome === undefined ? certificateProblem : undefined;
    return new IoError({ op: 'read', path, errno: 'ECONNRESET' }, { hint, reason });
  }
}
