/**
 * A small replicated key-value store on the Raft core, with one log that is never compacted. It exists to test the simulator, which must
 * find each bug that is planted in it.
 */
import type { Connection, ConnectionHandler, Env } from '../../../src/base/env.js';
import { ProposalDroppedError } from '../../../src/base/errors.js';
import {
  type Entry,
  Message,
  RaftNode,
  type Ready,
  STATE_LEADER,
} from '../../../src/raft/core/index.js';
import type { StoreStart } from '../../../src/sim/program.js';
import { FrameReader, sendFrame } from './frames.js';
import { fromPlainEntry, RegisterLog, toPlainEntry } from './register-log.js';

export const REGISTER_BUGS = [
  'a vote is sent before it is synced',
  'entries are acknowledged before they are synced',
  'reads ask no quorum',
  'a repeated write is applied again',
  'a waiter is answered with the result of another entry',
] as const;
export type RegisterBug = (typeof REGISTER_BUGS)[number];

export interface Command {
  readonly client: string;
  readonly number: number;
  readonly kind: 'get' | 'set' | 'swap';
  readonly key: string;
  /** Null means that there is no row. */
  readonly expected: string | null;
  readonly value: string | null;
}

/** A swap returns `isDone`, and a get returns `value`. Without `ok`, this store did nothing. */
export interface Reply {
  readonly id: number;
  readonly ok: boolean;
  readonly isDone?: boolean;
  readonly value?: string | null;
}

type Respond = (reply: Omit<Reply, 'id'>) => void;

/** The rows, and the last write of each client with its answer. */
export class Rows {
  readonly values = new Map<string, string>();
  readonly #last = new Map<string, { number: number; isDone: boolean }>();
  readonly #forgets: boolean;

  constructor(forgets: boolean) {
    this.#forgets = forgets;
  }

  apply({ client, number, kind, key, expected, value }: Command): boolean {
    const last = this.#last.get(client);
    if (!this.#forgets && last !== undefined && last.number >= number) return last.isDone;
    const isDone = kind === 'set' || (this.values.get(key) ?? null) === expected;
    if (isDone && value !== null) this.values.set(key, value);
    else if (isDone) this.values.delete(key);
    this.#last.set(client, { number, isDone });
    return isDone;
  }
}

interface Waiter {
  readonly data: Uint8Array;
  readonly respond: Respond;
}

interface PlainMessage {
  readonly from: number;
  readonly fields: Record<string, unknown>;
  readonly entries: Parameters<typeof fromPlainEntry>[0][];
  readonly context: string;
}

export class RegisterStore {
  readonly #env: Env;
  readonly #start: StoreStart;
  readonly #bug: RegisterBug | undefined;
  readonly #log: RegisterLog;
  readonly #raft: RaftNode;
  readonly #rows: Rows;
  readonly #peers: Map<number, Connection | 'calling'>;
  /** The waiting requests, first by their proposed data and then by log index. */
  readonly #proposed: Map<Uint8Array, Respond>;
  readonly #waiting: Map<number, Waiter>;
  readonly #reads: Map<string, { key: string; respond: Respond; index: number }>;
  readonly #onLeader: (term: number, peerId: number) => void;
  #readCount: number;
  #applied: number;
  #isWorking: boolean;
  #fail: (error: unknown) => void;

  constructor(
    start: StoreStart,
    bug: RegisterBug | undefined,
    onLeader: (term: number, peerId: number) => void,
  ) {
    this.#env = start.env;
    this.#start = start;
    this.#bug = bug;
    this.#onLeader = onLeader;
    this.#log = new RegisterLog(start.env.fs, [...start.stores.keys()]);
    this.#rows = new Rows(bug === 'a repeated write is applied again');
    this.#peers = new Map();
    this.#proposed = new Map();
    this.#waiting = new Map();
    this.#reads = new Map();
    this.#readCount = 0;
    this.#applied = 1;
    this.#isWorking = false;
    this.#fail = () => undefined;
    this.#raft = new RaftNode({
      id: start.storeId,
      storage: this.#log.storage,
      random: start.env.random,
      electionTicks: 10,
      heartbeatTicks: 2,
      applied: 1,
      preVote: true,
      checkQuorum: true,
      disableProposalForwarding: true,
    });
  }

  /** Runs the store, and rejects when it cannot continue. */
  async run(): Promise<never> {
    const [host = '', port] = (this.#start.stores.get(this.#start.storeId) ?? '').split(':');
    await this.#env.net?.listen({ host, port: Number(port) }, undefined, (connection) =>
      this.#accept(connection),
    );
    return new Promise((_resolve, reject) => {
      this.#fail = reject;
      const tick = (): void => {
        this.#raft.tick();
        this.#work();
        this.#env.clock.setTimer(20, tick);
      };
      tick();
    });
  }

  #accept(connection: Connection): ConnectionHandler {
    const reader = new FrameReader((frame) => this.#receive(connection, frame));
    return {
      onData: (bytes) => reader.add(bytes),
      onDrain: () => undefined,
      onEnd: () => connection.end(),
      onClose: () => undefined,
    };
  }

  #receive(connection: Connection, frame: unknown): void {
    if (typeof frame === 'object' && frame !== null && 'fields' in frame) {
      this.#raft.step(toMessage(frame as PlainMessage));
    } else {
      const { id, ...command } = frame as Command & { id: number };
      this.#serve(command, (reply) => sendFrame(connection, { ...reply, id }));
    }
    this.#work();
  }

  #serve(command: Command, respond: Respond): void {
    if (this.#raft.basicStatus().softState.raftState !== STATE_LEADER) {
      respond({ ok: false });
      return;
    }
    if (command.kind === 'get') {
      if (this.#bug === 'reads ask no quorum') {
        respond({ ok: true, value: this.#rows.values.get(command.key) ?? null });
        return;
      }
      const context = `${this.#start.storeId}.${this.#env.host.pid}.${++this.#readCount}`;
      this.#reads.set(context, { key: command.key, respond, index: Infinity });
      this.#raft.readIndex(Buffer.from(context));
      return;
    }
    const data = Buffer.from(JSON.stringify(command));
    try {
      this.#proposed.set(data, respond);
      this.#raft.propose(data);
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
      this.#proposed.delete(data);
      respond({ ok: false });
    }
  }

  #work(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    // After a failure, the store does no more work.
    this.#handle().then(
      () => (this.#isWorking = false),
      (error: unknown) => this.#fail(error),
    );
  }

  async #handle(): Promise<void> {
    while (this.#raft.hasReady()) {
      const ready = this.#raft.ready();
      const { softState, hardState, entries, messages } = ready;
      if (softState?.raftState === STATE_LEADER) {
        this.#onLeader(this.#raft.basicStatus().hardState.term, this.#start.storeId);
      }
      for (const entry of entries) this.#expect(entry);
      const isEarly =
        entries.length > 0
          ? this.#bug === 'entries are acknowledged before they are synced'
          : this.#bug === 'a vote is sent before it is synced';
      if (isEarly) this.#send(messages);
      if (hardState !== undefined || entries.length > 0) this.#log.write(ready);
      if (ready.mustSync) await this.#log.sync();
      if (!isEarly) this.#send(messages);
      this.#apply(ready);
      this.#raft.advance();
    }
  }

  #expect(entry: Entry): void {
    const respond = this.#proposed.get(entry.data);
    if (respond === undefined) return;
    this.#proposed.delete(entry.data);
    this.#waiting.set(entry.index, { data: entry.data, respond });
  }

  #apply({ committedEntries, readStates }: Ready): void {
    for (const { index, data } of committedEntries) {
      this.#applied = index;
      const waiter = this.#waiting.get(index);
      this.#waiting.delete(index);
      if (data.length === 0) continue;
      const command = JSON.parse(Buffer.from(data).toString()) as Command;
      const isDone = this.#rows.apply(command);
      const isOurs = waiter !== undefined && Buffer.compare(waiter.data, data) === 0;
      const isBlind = this.#bug === 'a waiter is answered with the result of another entry';
      if (isOurs || isBlind) waiter?.respond({ ok: true, isDone });
    }
    for (const { index, requestContext } of readStates) {
      const read = this.#reads.get(Buffer.from(requestContext).toString());
      if (read !== undefined) read.index = index;
    }
    for (const [context, { key, respond, index }] of this.#reads) {
      if (index > this.#applied) continue;
      this.#reads.delete(context);
      respond({ ok: true, value: this.#rows.values.get(key) ?? null });
    }
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      const connection = this.#peers.get(message.to);
      if (connection === undefined) this.#call(message.to);
      else if (connection !== 'calling') sendFrame(connection, toPlain(message));
    }
  }

  #call(id: number): void {
    const [host = '', port] = (this.#start.stores.get(id) ?? '').split(':');
    this.#peers.set(id, 'calling');
    const forget = (): void => void this.#peers.delete(id);
    const open = (connection: Connection): ConnectionHandler => {
      this.#peers.set(id, connection);
      return {
        onData: () => undefined,
        onDrain: () => undefined,
        onEnd: () => connection.end(),
        onClose: forget,
      };
    };
    this.#env.net?.dial?.({ host, port: Number(port) }, undefined, 1000, open).catch(forget);
  }
}

const FIELDS = [
  'type',
  'to',
  'from',
  'term',
  'logTerm',
  'index',
  'commit',
  'vote',
  'reject',
] as const;

function toPlain(message: Message): PlainMessage {
  const fields = Object.fromEntries(
    [...FIELDS, 'rejectHint' as const].map((name) => [name, message[name]]),
  );
  const context = Buffer.from(message.context).toString('latin1');
  return { from: message.from, fields, entries: message.entries.map(toPlainEntry), context };
}

function toMessage({ fields, entries, context }: PlainMessage): Message {
  const message = new Message(fields['type'] as number, fields['to'] as number);
  Object.assign(message, fields);
  message.entries = entries.map(fromPlainEntry);
  message.context = Buffer.from(context, 'latin1');
  return message;
}
