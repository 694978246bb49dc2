/** A client's connection to one node: requests side by side, each with an id, answered in any order. */
import type { Clock, Env, ListenAddress } from '../../base/env.js';
import { readAnswer } from '../messages/response-codec.js';
import type { Answer, Request } from '../messages/calls.js';
import { type Caller, type CallerHost, type CallerIdentity, openCaller } from './caller.js';
import type { FieldReader } from '../messages/field-reader.js';
import { KIND_ANSWER, KIND_CANCEL, nonsense } from '../format.js';
import type { FrameWriter } from './frame-writer.js';
import { writeRequest } from '../messages/request-codec.js';
import type { TurnOutbox } from './turn-outbox.js';

/** Who asks. One of the two is called, once, unless it was cancelled. */
export interface Asker {
  /** Made when it goes out: what it says of time is right then. */
  request(caller: Caller): Request;
  answered(answer: Answer): void;
  /** The connection is gone; the node may have done it, and may do it yet. */
  unanswered(reason: Error): void;
}

export class ClientConnection implements CallerHost {
  #caller: Caller | undefined;
  /** By id; undefined: was cancelled, its id is still taken. */
  readonly #askers: Map<number, Asker | undefined>;
  #unsent: number[];
  #cancelled: number[];
  #lastId: number;
  readonly #clock: Clock;
  #waitingSinceMs: number;
  readonly #onGone: (connection: ClientConnection, reason: Error) => void;

  private constructor(clock: Clock, onGone: (connection: ClientConnection, reason: Error) => void) {
    this.#caller = undefined;
    this.#askers = new Map();
    this.#unsent = [];
    this.#cancelled = [];
    this.#lastId = 0;
    this.#clock = clock;
    this.#waitingSinceMs = 0;
    this.#onGone = onGone;
  }

  /** @throws as openCaller. `onGone` is called once, after those who asked were told. */
  static async open(
    env: Env,
    outbox: TurnOutbox,
    address: ListenAddress,
    identity: CallerIdentity,
    onGone: (connection: ClientConnection, reason: Error) => void,
  ): Promise<ClientConnection> {
    const connection = new ClientConnection(env.clock, onGone);
    connection.#caller = await openCaller(env, outbox, address, identity, connection);
    return connection;
  }

  get caller(): Caller {
    return this.#caller as Caller;
  }

  get isOpen(): boolean {
    return !this.caller.channel.isClosed;
  }

  get isWaiting(): boolean {
    return this.#askers.size > 0;
  }

  /** For how long somebody has waited here while the node said nothing at all; 0 when nobody waits. */
  silenceMs(nowMs: number): number {
    if (!this.isWaiting) return 0;
    return nowMs - Math.max(this.caller.channel.heardMs, this.#waitingSinceMs);
  }

  /** Returns what `cancel` takes. Requires: open. */
  ask(asker: Asker): number {
    if (this.#askers.size === 0) this.#waitingSinceMs = this.#clock.monotonicMs();
    const id = ++this.#lastId;
    this.#askers.set(id, asker);
    this.#unsent.push(id);
    this.caller.speak();
    return id;
  }

  /** Nobody waits any more; it may be done all the same. */
  cancel(id: number): void {
    if (this.#askers.get(id) === undefined || !this.isOpen) return;
    this.#askers.set(id, undefined);
    this.#cancelled.push(id);
    this.caller.speak();
  }

  compose(writer: FrameWriter): void {
    const unsent = this.#unsent;
    this.#unsent = [];
    for (const id of unsent) {
      const asker = this.#askers.get(id);
      if (asker === undefined) this.#askers.delete(id);
      else writeRequest(writer, id, asker.request(this.caller), this.caller.node.version);
    }
    for (const id of this.#cancelled.splice(0)) {
      if (!this.#askers.has(id)) continue;
      writer.begin(KIND_CANCEL);
      writer.varint(id);
      writer.end();
    }
  }

  receive(kind: number, fields: FieldReader): void {
    if (kind !== KIND_ANSWER) throw nonsense('a message of an unknown kind');
    const id = fields.read();
    const answer = readAnswer(fields);
    fields.finish();
    if (!this.#askers.has(id)) throw nonsense('an answer to no question');
    this.caller.hearClock(answer.clockMs);
    const asker = this.#askers.get(id);
    this.#askers.delete(id);
    asker?.answered(answer);
  }

  onClosed(reason: Error): void {
    const askers = [...this.#askers.values()];
    this.#askers.clear();
    for (const asker of askers) asker?.unanswered(reason);
    this.#onGone(this, reason);
  }
}
