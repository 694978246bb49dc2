/**
 * The server side of a connection. It authenticates the caller, passes requests and peer messages to the StoreService,
 * and sends the responses. Its states are hello, login (only with a secret), open and closed.
 *
 * A caller with store id 0 is a client; any other caller is a node. A node must send its cluster record (the identity
 * and version of its cluster, see ../messages/cluster-record.ts) first once the connection is open.
 */

import type { Session } from '../../../base/auth/authenticator.js';
import type { Connection, Env, SharedSecret } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { MIB } from '../../../base/limits.js';
import type { SlowCaller } from '../../../base/slow/slow-record.js';
import type { ThrottledLog } from '../../../base/throttled-log.js';
import { TransientMap } from '../../../base/transient-map.js';
import {
  CALLER_SILENCE_MS_MAX,
  FRAME_BYTES_MAX_CALL,
  KIND_CANCEL,
  KIND_CATALOG,
  KIND_HELLO,
  KIND_PING,
  KIND_PONG,
  KIND_RECORD,
  KIND_REQUEST,
  protocolViolation,
  OPENING_MS_MAX,
} from '../format.js';
import type { Call, Failure, Request, ResponseRoom, RpcResponse } from '../messages/calls.js';
import { BLANK_RECORD, type ClusterRecord } from '../messages/cluster-record.js';
import type { FieldReader } from '../messages/field-reader.js';
import { readPeerMessage } from '../messages/peer-codec.js';
import type { PeerMessage } from '../messages/peer.js';
import { readRequest } from '../messages/request-codec.js';
import { writeResponse } from '../messages/response-codec.js';
import { BUSY, RESPONSES_UNREAD } from '../request-cost.js';
import type { AccessControl, ClientTracker, StoreService, TrackedClient } from '../services.js';
import type { SlowRequests } from '../slow/slow-requests.js';
import type { Admission, Permit } from './admission.js';
import { Channel, type ChannelHost } from './channel.js';
import type { FrameWriter } from './frame-writer.js';
import { type Hello, messageIn, messageOf, readHello, refusalFrame, welcomeFrame } from './handshake.js';
import { versionRefusal } from './protocol-version.js';
import { NO_HOLDER, RecordExchange } from './record-exchange.js';
import type { RequestTimes } from './request-times.js';
import { ServedLogin } from './served-login.js';
import type { TurnOutbox } from './turn-outbox.js';
import { type ResponseBudget, UnsentResponses } from './unsent-responses.js';

/** The settings and counters that all connections of a server share. */
export interface ServerState {
  readonly env: Env;
  readonly service: StoreService;
  readonly storeId: number;
  readonly secret: SharedSecret | undefined;
  readonly access: AccessControl;
  readonly tracker: ClientTracker | undefined;
  readonly connectionsMax: number;
  readonly admission: Admission;
  readonly responses: ResponseBudget;
  readonly outbox: TurnOutbox;
  readonly times: RequestTimes;
  readonly slow: SlowRequests;
  clients: number;
  stores: number;
  /** The memory that the incomplete frames of all clients take. */
  inputBytes: number;
  /** Logs each refusal once a minute per caller and reason. */
  readonly refusals: ThrottledLog;
  readonly forget: (connection: ServedConnection) => void;
}

/**
 * The server stops reading from a connection that has no room for responses, and closes it if its unsent bytes do not
 * shrink for this long.
 */
const UNREAD_MS_MAX = 30_000;
const PAUSE_BYTES_MIN = MIB;
/** The name of a client's process is cut to this length. */
const PROGRAM_LENGTH_MAX = 100;
/** The page size limit of a get, a scan or a change feed request. */
const RESULT_BYTES_MAX = 4 * MIB;

/** A request in progress. */
class Served {
  readonly id: number;
  /** When the chunk of input that completed the request arrived. */
  readonly beganMs: number;
  /** Set while the request is admitted. */
  permit: Permit | undefined = undefined;
  kind: Call['kind'] = 'status';
  /** Set while the request is traced. */
  decoded: Request | undefined = undefined;
  wireBytes = 0;
  /** True once the caller has cancelled the request or disconnected. A cancelled request still gets a response. */
  isGone = false;
  answer: RpcResponse | undefined = undefined;

  constructor(id: number, beganMs: number) {
    this.id = id;
    this.beganMs = beganMs;
  }
}

export class ServedConnection implements ChannelHost {
  readonly channel: Channel;
  readonly #state: ServerState;
  readonly #openedMs: number;
  /** Undefined until the caller has completed the handshake. */
  #caller: Hello | undefined = undefined;
  /** Set while the caller logs in. */
  #login: ServedLogin | undefined = undefined;
  /** The caller's identity. Undefined on a server without a secret, where every caller may do everything. */
  #session: Session | undefined = undefined;
  /** Set together with `#caller` if the caller is a client. */
  #tracked: TrackedClient | undefined = undefined;
  /** The caller, as the records of slow requests and the owners of locks name it. */
  #name: SlowCaller = {};
  /** The cluster record that the welcome carried. */
  #welcomed: ClusterRecord | undefined = undefined;
  /** Set together with `#caller`. */
  #records: RecordExchange | undefined = undefined;
  /** False while the caller is a node that has not yet sent an acceptable cluster record. */
  #isAdmitted = false;
  readonly #requests = new TransientMap<number, Served>();
  readonly #unsent: UnsentResponses;
  /** This connection's part of the server's `inputBytes`. */
  #inputBytes = 0;
  #answered: Served[] = [];
  #pings: number[] = [];
  /** The peer messages of the current chunk of input. `received` delivers them as one batch at the end of the chunk. */
  #notes: PeerMessage[] = [];
  /**
   * When backpressure began or the caller last made progress (0 without backpressure), and the unsent bytes at that
   * time.
   */
  #unreadMs = 0;
  #unreadBytes = 0;

  constructor(connection: Connection, state: ServerState) {
    this.#state = state;
    this.#openedMs = state.env.clock.monotonicMs();
    this.#unsent = new UnsentResponses(connection, state.responses);
    this.channel = new Channel(connection, state.env.clock, state.outbox, this);
  }

  receive(kind: number, fields: FieldReader): void {
    if (this.#caller === undefined) {
      this.#open(kind, fields);
      return;
    }
    if (this.#closeIfRevoked()) return;
    if (kind === KIND_RECORD && this.#caller.storeId !== 0) {
      this.#records?.receive(fields);
      this.#admit(this.#caller);
      return;
    }
    if (!this.#isAdmitted) throw protocolViolation('a message of a node before its cluster record');
    if (kind === KIND_CATALOG) {
      this.#records?.receiveCatalog(fields);
      return;
    }
    const message = readPeerMessage(kind, fields);
    if (message !== undefined) {
      if (this.#caller.storeId === 0) throw protocolViolation('a peer message from a client');
      fields.finish();
      this.#notes.push(message);
      return;
    }
    switch (kind) {
      case KIND_REQUEST:
        if (this.#tracked !== undefined) this.#tracked.requests++;
        this.#request(fields);
        return;
      case KIND_CANCEL: {
        const request = this.#requests.get(fields.read());
        fields.finish();
        if (request !== undefined) this.#abandon(request);
        return;
      }
      case KIND_PING:
        this.#pings.push(fields.read());
        fields.finish();
        this.channel.scheduleFlush();
        return;
      default:
        throw protocolViolation('a message of an unknown kind');
    }
  }

  received(): void {
    if (this.#caller?.storeId === 0) this.#countInput();
    if (this.#notes.length === 0 || this.#caller === undefined) return;
    const notes = this.#notes;
    this.#notes = [];
    this.#state.service.receive(this.#caller.storeId, notes);
  }

  /** @throws NokvError NOKV_REFUSED if the clients together have begun more frames than the node has memory for */
  #countInput(): void {
    const state = this.#state;
    const growth = this.channel.heldBytes - this.#inputBytes;
    this.#inputBytes += growth;
    state.inputBytes += growth;
    if (growth <= 0 || state.inputBytes <= state.admission.inputBytesMax) return;
    throw new NokvError('NOKV_REFUSED', 'Cannot receive the request: too many large requests are arriving at once');
  }

  #open(kind: number, fields: FieldReader): void {
    if (this.#login !== undefined) {
      this.#login.receive(kind, fields);
      return;
    }
    if (kind !== KIND_HELLO) throw protocolViolation('a message before the connection is open');
    const helloMessage = messageIn(fields);
    const hello = readHello(fields);
    if (this.#isRefused(hello)) return;
    const { env, service, storeId, secret, access } = this.#state;
    fields.protocol = protocolOf(hello);
    this.#welcomed = (service.records ?? NO_HOLDER).record;
    const welcome = welcomeFrame(
      {
        version: fields.protocol,
        clusterId: service.clusterId,
        storeId,
        clockMs: env.clock.monotonicMs(),
        needsProof: secret !== undefined,
        record: this.#welcomed,
      },
      env.random,
    );
    this.channel.connection.write(welcome);
    if (secret === undefined) {
      this.#enter(hello);
      return;
    }
    this.#login = new ServedLogin({
      clock: env.clock,
      channel: this.channel,
      authenticator: access.authenticator,
      secret,
      hello,
      greeting: { hello: helloMessage, welcome: messageOf(welcome) },
      onAccepted: (session) => {
        this.#session = session;
        this.#enter(hello);
      },
    });
  }

  /**
   * Closes the connection if its user, password or secret is gone, and returns true in that case. A caller that has a
   * newer credential then reconnects and sends its requests again, which a denial would prevent.
   */
  #closeIfRevoked(): boolean {
    if (this.#session === undefined || this.#session.permissions !== undefined) return false;
    if (this.channel.isClosed) return true;
    const message = `Cannot keep the connection: the login of ${this.#session.user} is no longer valid`;
    this.channel.close(new NokvError('NOKV_REFUSED', message));
    return true;
  }

  #isRefused(hello: Hello): boolean {
    const { service, storeId, clients, connectionsMax } = this.#state;
    const { clusterId } = service;
    const mismatch = versionRefusal(hello.versionMin, hello.versionMax);
    if (mismatch !== undefined) {
      this.channel.closeWith(refusalFrame(mismatch), mismatch);
    } else if (hello.clusterId !== '' && hello.clusterId !== clusterId) {
      const hint = 'Check the address: it belongs to another cluster';
      this.#refuse('NOKV_REFUSED', `a node of cluster ${clusterId}`, hint);
    } else if (hello.wantedStoreId !== 0 && hello.wantedStoreId !== storeId) {
      const hint = 'Check the addresses of the stores';
      this.#refuse('NOKV_REFUSED', `store ${storeId}, not ${hello.wantedStoreId}`, hint);
    } else if (hello.storeId === storeId) {
      const hint = 'Give each store an id of its own';
      this.#refuse('NOKV_REFUSED', `two stores with id ${storeId}`, hint);
    } else if (hello.storeId === 0 && clients >= connectionsMax) {
      this.#refuse('NOKV_BUSY', 'too many connections', 'Close some, or ask another node');
    } else {
      return false;
    }
    return true;
  }

  #refuse(code: 'NOKV_REFUSED' | 'NOKV_BUSY', reason: string, hint: string): void {
    const error = new NokvError(code, `Cannot connect: ${reason}`, { hint });
    this.channel.closeWith(refusalFrame(error), error);
  }

  #enter(hello: Hello): void {
    this.#login = undefined;
    this.#caller = hello;
    this.#name = { user: this.#session?.user, client: this.channel.connection.remoteAddress };
    if (hello.storeId === 0) this.#state.clients++;
    else this.#state.stores++;
    this.channel.allow(FRAME_BYTES_MAX_CALL);
    const { records = NO_HOLDER } = this.#state.service;
    const remote = { storeId: hello.storeId, protocol: protocolOf(hello), record: BLANK_RECORD };
    this.#records = new RecordExchange(records, remote, true, this.#welcomed);
    this.#isAdmitted = hello.storeId === 0;
    if (hello.storeId !== 0 || this.channel.isClosed) return;
    this.#tracked = this.#state.tracker?.track({
      channel: this.channel,
      name: this.#name,
      user: this.#session?.user ?? '',
      program: hello.address.slice(0, PROGRAM_LENGTH_MAX),
      countWaiting: (kind) => this.#requests.values().filter((one) => one.kind === kind && one.permit).length,
    });
  }

  #admit({ storeId, address }: Hello): void {
    this.#isAdmitted = true;
    this.#state.service.onStoreConnected(storeId, address, this.#records?.remote);
  }

  /** The local record may have changed. Checks the caller against it again, and sends it to the caller. */
  #recheckRecords(): void {
    try {
      if (this.#isAdmitted) this.#records?.check();
      if (this.#records?.isDue === true) this.channel.scheduleFlush();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.channel.close(error);
    }
  }

  #request(fields: FieldReader): void {
    const state = this.#state;
    const { admission } = state;
    const wireBytes = fields.end - fields.at;
    const request = new Served(fields.read(), this.channel.receivedMs);
    if (this.#requests.has(request.id)) throw protocolViolation('a request with an id that is already in use');
    if (this.#caller?.storeId === 0) fields.itemsMax = admission.itemsMax;
    const decoded = readRequest(fields);
    request.kind = decoded.call.kind;
    this.#requests.set(request.id, request);
    if (fields.items > fields.itemsMax) {
      this.#respond(request, this.#failed('none', tooManyItems(fields.itemsMax)));
      return;
    }
    fields.finish();
    request.decoded = decoded;
    request.wireBytes = wireBytes;
    state.slow.begin(decoded, this.#name, request.beganMs);
    const limited = withinLimits(decoded, this.#unsent);
    if (limited.room?.isFull === true) {
      this.#respond(request, this.#failed('none', RESPONSES_UNREAD));
      return;
    }
    request.permit = admission.admit(limited, wireBytes, fields.items, this.#requests.size);
    if (request.permit === undefined) {
      this.#respond(request, this.#failed('none', BUSY));
      return;
    }
    const [session, remote] = [this.#session, this.#records?.remote];
    const isGone = (): boolean => request.isGone;
    const handling =
      session === undefined
        ? state.service.handle(limited, isGone, remote)
        : state.access.handle(session, limited, isGone, remote);
    handling.then(
      (response) => {
        this.#tracked?.onResponse(limited, response);
        const amending = session && state.access.amend?.(session, limited, response);
        if (amending === undefined) {
          this.#respond(request, response);
          return;
        }
        // The guard may take long to resolve a lock. That time belongs to the wait between two refusals.
        this.#endTrace(request, state.env.clock.monotonicMs() - request.beganMs, response);
        void amending.then((amended) => this.#respond(request, amended));
      },
      (error: unknown) => {
        state.env.log.write('error', 'a request failed', { message: String(error) });
        this.#respond(request, this.#failed('unknown', INTERNAL_ERROR));
      },
    );
  }

  #failed(outcome: 'none' | 'unknown', failure: Failure): RpcResponse {
    const clockMs = this.#state.env.clock.monotonicMs();
    return { outcome, clockMs, leaderStore: 0, term: 0, result: undefined, failure };
  }

  #respond(request: Served, response: RpcResponse): void {
    const { env, times } = this.#state;
    this.#release(request);
    const ms = env.clock.monotonicMs() - request.beganMs;
    times.record(request.kind, ms, response);
    this.#endTrace(request, ms, response);
    if (this.channel.isClosed || this.#closeIfRevoked()) return;
    request.answer = response;
    this.#answered.push(request);
    this.channel.scheduleFlush();
  }

  #endTrace(request: Served, ms: number, response: RpcResponse): void {
    if (request.decoded !== undefined) this.#state.slow.end(request.decoded, this.#name, request, ms, response);
    request.decoded = undefined;
  }

  /**
   * The caller has stopped waiting. The request is released now, because a stuck store may not answer it for a long
   * time.
   */
  #abandon(request: Served): void {
    request.isGone = true;
    this.#release(request);
  }

  #release(request: Served): void {
    if (request.permit !== undefined) this.#state.admission.release(request.permit);
    request.permit = undefined;
  }

  compose(writer: FrameWriter): void {
    const { clock } = this.#state.env;
    this.#records?.compose(writer);
    for (const number of this.#pings.splice(0)) {
      writer.begin(KIND_PONG);
      writer.varint(number);
      writer.clock(clock.monotonicMs());
      writer.end();
    }
    this.#unsent.onEncoded();
    const answered = this.#answered;
    this.#answered = [];
    for (const { id, answer: response } of answered) {
      this.#requests.delete(id);
      writeResponse(writer, id, response as RpcResponse, this.#records?.remote.protocol);
    }
  }

  onDrain(): void {
    this.#unsent.recount();
    if (this.#unreadMs === 0) return;
    this.#unreadMs = 0;
    this.channel.connection.resume();
  }

  /**
   * The periodic check. It closes a connection that is stuck in the handshake, is silent or does not read, and applies
   * backpressure.
   */
  checkLiveness(nowMs: number): void {
    const { channel } = this;
    const silentMs = nowMs - channel.receivedMs;
    const { bufferedBytes } = channel.connection;
    if (this.#caller === undefined) {
      if (nowMs - this.#openedMs > OPENING_MS_MAX) this.close();
      return;
    }
    if (this.#closeIfRevoked()) return;
    this.#recheckRecords();
    this.#tracked?.onSecond(nowMs);
    if (this.#unreadMs === 0) {
      if (silentMs > CALLER_SILENCE_MS_MAX) this.close();
      // Only a socket with buffered data reports that it has drained.
      if (!this.#unsent.isFull || bufferedBytes <= PAUSE_BYTES_MIN) return;
      channel.connection.pause();
    } else if (bufferedBytes >= this.#unreadBytes) {
      if (nowMs - this.#unreadMs > UNREAD_MS_MAX) this.close();
      return;
    }
    this.#unreadMs = nowMs;
    this.#unreadBytes = bufferedBytes;
  }

  close(): void {
    this.channel.close(undefined);
  }

  onClosed(reason: Error | undefined): void {
    const state = this.#state;
    state.forget(this);
    this.#tracked?.onClosed();
    if (this.#caller?.storeId === 0) state.clients--;
    else if (this.#caller !== undefined) state.stores--;
    state.inputBytes -= this.#inputBytes;
    this.#unsent.close();
    for (const request of this.#requests.values()) this.#abandon(request);
    this.#requests.clear();
    if (!(reason instanceof NokvError) || reason.code !== 'NOKV_REFUSED') return;
    const { remoteAddress } = this.channel.connection;
    const key = `${remoteAddress.replace(/:\d+$/, '')} ${reason.message}`;
    const fields = { address: remoteAddress, store: this.#caller?.storeId, reason: reason.message };
    state.refusals.write(key, 'warn', 'a connection was closed', fields);
  }
}

/** The newest protocol version that both sides speak. */
const protocolOf = ({ versionMax }: Hello): number => Math.min(versionMax, VERSIONS.wire.newest);

/**
 * Gives a read the room for its response, and caps its page size, so that one response cannot exhaust the memory. The
 * client fetches the rest with further requests.
 */
function withinLimits(request: Request, room: ResponseRoom): Request {
  const { call } = request;
  // The store caps the size of a backup's table itself, and an evaluator the size of its output.
  if (call.kind === 'backup' || call.kind === 'execute') request.room = room;
  if (call.kind !== 'get' && call.kind !== 'scan' && call.kind !== 'changes' && call.kind !== 'history') return request;
  request.room = room;
  if (call.bytesMax <= RESULT_BYTES_MAX) return request;
  return { ...request, call: { ...call, bytesMax: RESULT_BYTES_MAX } };
}

function tooManyItems(limit: number): Failure {
  return {
    code: 'NOKV_INVALID',
    message: `Cannot accept the request: it has more than ${limit} keys and operations`,
    hint: 'Send it in parts, or give the node a larger heap with --max-old-space-size',
    isRetryable: false,
    details: { limit },
  };
}

const INTERNAL_ERROR: Failure = {
  code: 'NOKV_IO',
  message: 'Cannot serve the request: internal error in the node',
  hint: 'See the log of the node',
  isRetryable: false,
  details: {},
};
