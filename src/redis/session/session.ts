/**
 * One client connection. The session parses commands in order, runs them (dispatcher.ts) and sends the replies
 * (replies.ts).
 *
 *   input -> RespReader -> execute -> reply known:    written immediately, unless an older reply is pending
 *                                     reply promised: takes a slot in the queue; later commands run meanwhile, so that
 *                                                     the writes of a pipeline share one commit
 *
 * A turn is the processing of one chunk of input, or of one burst of backend results. It ends with one write to the
 * socket. While a hold is set (holds.ts), the session takes no commands and soon stops reading from the socket, which
 * bounds its memory. Replies that the client has not read wait in its output buffer (client-output.ts).
 */

import type { Connection, ConnectionHandler } from '../../base/env.js';
import { DEFAULT_LOGIN, type Login } from '../acl/login.js';
import type { Rights } from '../acl/rights.js';
import type { CommitSignal, Prefetch } from '../backend.js';
import type { SizeLimit } from '../cache/size-limit.js';
import type { Command, Entry } from '../client.js';
import { MemoryAccount } from '../client/client-memory.js';
import { ClientOutput, UNREAD_BYTES_MAX, UNREAD_MS_MAX } from '../client/client-output.js';
import { Transaction } from '../client/transaction.js';
import { isScript } from '../command.js';
import { mayAddData } from '../commands/size-admission.js';
import type { Guard } from '../keyspace/guard.js';
import { ownArguments } from '../protocol/own-arguments.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import { ARGUMENTS_MAX, RespReader } from '../protocol/resp-reader.js';
import { Backlog } from '../push/push-limit.js';
import { ClientState } from './client-state.js';
import { type DispatchedClient, Dispatcher } from './dispatcher.js';
import { runTransaction } from './execute-transaction.js';
import {
  HOLD_BARRIER,
  HOLD_BLOCKED,
  HOLD_DISK,
  HOLD_END,
  HOLD_OUTPUT,
  HOLD_PAUSE,
  HOLD_QUEUE,
  HOLD_ROOM,
} from './holds.js';
import { closuresToRehearse } from './prefetch.js';
import { TURN_BYTES_MAX } from './quick-path.js';
import { type RepliedClient, Replies } from './replies.js';
import type { ReplyQueue } from './reply-queue.js';
import type { SessionHost } from './session-host.js';

/** The maximum input that is buffered behind a blocked command. */
const BLOCKED_INPUT_BYTES_MAX = 64 * 1024 * 1024;
/** The input at which a session stops reading while it waits for anything else in the server. */
const HELD_INPUT_BYTES_MAX = 16 * 1024;
/** A command may have one argument for this many bytes of heap, which its execution may need. */
const HEAP_BYTES_PER_ARGUMENT = 1024;
/** How long a client may take to close its end after ours is closed. */
export const LINGER_MS = 1000;

const writesKeys = ({ isWrite, mayWrite, command }: Entry): boolean => isWrite || (mayWrite && isScript(command));

export class Session extends ClientState implements DispatchedClient, RepliedClient, ConnectionHandler {
  readonly id: number;
  readonly server: SessionHost;
  readonly connectedMs: number;
  readonly transaction: Transaction<Command>;
  lastActiveMs: number;
  login: Login = DEFAULT_LOGIN;
  guard: Guard<Rights> | undefined = undefined;
  readonly #connection: Connection;
  readonly #output: ClientOutput;
  readonly #reader: RespReader;
  readonly #inputMemory: MemoryAccount;
  readonly #queue: ReplyQueue;
  readonly #replies: Replies;
  readonly #dispatcher: Dispatcher;
  /** Tracks the output limit for push messages. Created on the first push. */
  #backlog: Backlog | undefined = undefined;
  #holds = 0;
  /** Holds that end with the next drain. */
  #released = 0;
  #isReading = true;
  #isInTurn = false;
  #isDrainDue = false;
  /** The session closes once everything received has been answered. */
  isFinishing = false;
  #isEnded = false;
  isClosed = false;
  /** A copy of the command that waits for the end of CLIENT PAUSE, for eviction, or for the disk. */
  #postponed: Buffer[] | undefined = undefined;
  /** The postponed command, if the shared state that it needs has been requested. */
  #prepared: Buffer[] | undefined = undefined;
  /** The rows that were fetched for the postponed command. */
  #prefetched: Prefetch | undefined = undefined;
  /**
   * The approximate wall time in milliseconds at which all output was sent and the socket was half-closed, or 0 before
   * that.
   */
  endedMs = 0;

  constructor(server: SessionHost, connection: Connection, id: number, nowMs: number) {
    super();
    this.id = id;
    this.server = server;
    this.connectedMs = nowMs;
    this.transaction = new Transaction<Command>(server.clientMemory);
    this.lastActiveMs = nowMs;
    this.#connection = connection;
    this.#output = new ClientOutput(connection, server.outputBudget);
    this.#reader = new RespReader(server.names);
    this.#reader.argumentsMax = Math.min(ARGUMENTS_MAX, server.config.memory.heapBytes / HEAP_BYTES_PER_ARGUMENT);
    this.#inputMemory = new MemoryAccount(server.clientMemory);
    this.#replies = new Replies(this, server);
    this.#queue = this.#replies.queue;
    this.#dispatcher = new Dispatcher(this, this.#replies);
    this.#greet();
  }

  #greet(): void {
    this.logIn(DEFAULT_LOGIN);
    this.#reader.isStranger = !this.server.acl.isOpen;
    this.#reader.bulkBytesMax = this.server.config.bulkBytesMax;
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  get localAddress(): string {
    return this.#connection.localAddress;
  }

  get lastCommand(): string {
    return this.#dispatcher.entry?.name ?? 'NULL';
  }

  get inputBytes(): number {
    return this.#reader.pendingBytes;
  }

  get outputBytes(): number {
    return this.#output.bufferedBytes + this.#queue.bytes;
  }

  get isBlocked(): boolean {
    return (this.#holds & HOLD_PAUSE) !== 0 || this.server.blocked.has(this);
  }

  get mustRead(): boolean {
    return (this.#holds & HOLD_OUTPUT) !== 0;
  }

  get isEnding(): boolean {
    return (this.#holds & HOLD_END) !== 0;
  }

  get isAuthenticated(): boolean {
    return !this.#reader.isStranger || this.server.acl.isOpen;
  }

  // Connection events.

  onData(bytes: Buffer): void {
    const { server } = this;
    server.counters.bytesIn += bytes.length;
    server.onTurn();
    this.lastActiveMs = server.wallMs;
    // Input after the end is read and dropped. Closing a socket with unread input resets it, which could lose the last
    // reply.
    if (this.#isEnded || (this.#holds & HOLD_END) !== 0) return;
    this.#reader.push(bytes);
    this.#turn();
  }

  onDrain(): void {
    this.lastActiveMs = this.server.clock.nowMs();
    this.#output.onDrain();
    this.#maybeServeOn();
    this.#maybeEnd();
  }

  /** Resumes the client if it has read its output, or if other clients have freed enough of the shared budget. */
  #maybeServeOn(): void {
    if (!this.mustRead || this.#output.isTooMuch(!this.isAuthenticated)) return;
    this.#release(HOLD_OUTPUT);
    // A large read may have paused.
    if (this.#queue.length > 0) this.drainSoon();
  }

  onEnd(): void {
    this.finish();
  }

  onClose(): void {
    this.#leave();
    this.#output.clear();
    this.#inputMemory.clear();
    this.transaction.end();
    this.server.onSessionClosed(this);
  }

  // A turn.

  #turn(): void {
    if (this.#isInTurn || this.isClosed) return;
    this.#isInTurn = true;
    try {
      this.#takeCommands();
    } catch (error) {
      this.#onDefect(error);
    }
    this.#isInTurn = false;
    this.#send();
    this.#steerReading();
    this.#maybeEnd();
  }

  #takeCommands(): void {
    const reader = this.#reader;
    const { writer, backend, group } = this.server;
    while (this.#holds === 0) {
      if (writer.pendingBytes >= TURN_BYTES_MAX) {
        this.#send();
        continue;
      }
      if (this.#postponed === undefined && this.#runQuickly()) continue;
      const args = this.#postponed ?? reader.next();
      if (args === undefined) break;
      if (this.#maybePostpone(args)) break;
      const { sizeLimit } = this.server;
      if (sizeLimit !== undefined && this.#maybeAwaitRoom(sizeLimit, args)) break;
      const stall = backend.untilUnstalled?.();
      if (stall !== undefined && this.#maybeAwaitStall(stall, args)) break;
      if (group !== undefined && this.#maybePrepare(args)) break;
      const prefetched = this.#prefetched;
      if (prefetched === undefined && backend.isDiskSlow === true && this.#maybePrefetch(args)) break;
      this.tracker?.beforeCommand(this.lastCommand, this.transaction.isOpen);
      if (prefetched === undefined) this.#execute(args);
      else this.#executeWith(prefetched, args);
      this.stepReplyMode();
    }
    this.#dispatcher.endTurn();
    // If another hold has kept the command from running, its rows must not stay in memory meanwhile.
    this.#prefetched = undefined;
    if (!this.#inputMemory.resize(reader.heapBytes, reader.pendingBytes)) {
      reader.overflow();
      this.#inputMemory.clear();
    }
    if (this.#holds !== 0) return;
    if (reader.failure !== undefined) this.#refuseInput(reader.failure);
    else if (this.isFinishing) this.closeAfterReplies();
  }

  /** Runs commands on the fast path. Returns false if the next one does not qualify. */
  #runQuickly(): boolean {
    const entry = this.server.quickPath?.run(this.#reader, this, this.#replies);
    if (entry === undefined) return false;
    this.#dispatcher.entry = entry;
    return true;
  }

  /** Keeps the command for the end of the pause, if it has to wait for it. */
  #maybePostpone(args: Buffer[]): boolean {
    const { pause, table } = this.server;
    if (pause.mode !== 'none' && pause.holds(table.find(args[0] as Buffer), args, this.transaction)) {
      this.#postponed ??= ownArguments(args);
      this.#holds |= HOLD_PAUSE;
      return true;
    }
    this.#postponed = undefined;
    return false;
  }

  /** Postpones a command that adds data while eviction is behind. */
  #maybeAwaitRoom(limit: SizeLimit, args: Buffer[]): boolean {
    const entry = this.server.table.find(args[0] as Buffer);
    if (entry === undefined || !this.isAuthenticated || !mayAddData(this, entry)) return false;
    limit.activate();
    if (!limit.isBehind) return false;
    this.#postponed = ownArguments(args);
    this.#holds |= HOLD_ROOM;
    limit.onRoom(() => this.releaseSoon(HOLD_ROOM));
    return true;
  }

  /**
   * Postpones a write until the end of the engine's stall. Otherwise several clients could be granted one lock during a
   * long stall.
   */
  #maybeAwaitStall(stall: Promise<void>, args: Buffer[]): boolean {
    const entry = this.server.table.find(args[0] as Buffer);
    if (entry === undefined || !this.isAuthenticated) return false;
    const { isOpen, queued } = this.transaction;
    const isWrite = entry.name === 'exec' ? queued.some((one) => writesKeys(one.entry)) : !isOpen && writesKeys(entry);
    if (!isWrite) return false;
    this.#postponed = ownArguments(args);
    this.#holds |= HOLD_ROOM;
    void stall.then(() => this.releaseSoon(HOLD_ROOM));
    return true;
  }

  /**
   * Postpones the command if it would have to wait for the disk. It then runs as if it had arrived later: once,
   * atomically, and before the later commands of this client.
   */
  #maybePrefetch(args: Buffer[]): boolean {
    let current = args;
    const prefetch = this.server.backend.prefetch?.(() => closuresToRehearse(this, current));
    if (prefetch === undefined) return false;
    current = ownArguments(args);
    this.#postponed = current;
    this.#holds |= HOLD_DISK;
    prefetch.ready.then(
      () => {
        this.#prefetched = prefetch;
        this.releaseSoon(HOLD_DISK);
      },
      (error: unknown) => this.#onDefect(error),
    );
    return true;
  }

  /** Postpones the command if it needs a script, a cursor or settings from another gateway. */
  #maybePrepare(args: Buffer[]): boolean {
    const isPrepared = args === this.#prepared;
    this.#prepared = undefined;
    if (isPrepared || !this.isAuthenticated) return false;
    const { group, table } = this.server;
    const ready = group?.prepare(table.find(args[0] as Buffer)?.name ?? '', args);
    if (ready === undefined) return false;
    this.#postponed = this.#prepared = ownArguments(args);
    this.#holds |= HOLD_DISK;
    void ready.then(() => this.releaseSoon(HOLD_DISK));
    return true;
  }

  #executeWith(prefetched: Prefetch, args: Buffer[]): void {
    this.#prefetched = undefined;
    prefetched.use(() => this.#execute(args));
  }

  /** As in Redis, a subscriber gets the messages that its own command causes after the reply. */
  #execute(args: Buffer[]): void {
    if (this.subscriptions === undefined) this.#dispatcher.execute(args);
    else this.#replies.deferPushes(() => this.#dispatcher.execute(args));
  }

  onPauseOver(): void {
    this.releaseSoon(HOLD_PAUSE);
  }

  /** Handles a bug in the server by closing only this connection, instead of crashing the process. */
  #onDefect(error: unknown): void {
    this.server.reportDefect(error);
    this.server.writer.discard();
    this.destroy();
  }

  #refuseInput(what: string): void {
    this.#replies.answer(new RedisError(`ERR ${what}`), undefined);
    this.closeAfterReplies();
  }

  /** Sends what this session has written. */
  #send(): void {
    const { writer, counters } = this.server;
    const bytes = writer.pendingBytes;
    if (bytes === 0) return;
    if (this.isClosed || this.#isEnded) {
      writer.discard();
      return;
    }
    counters.bytesOut += bytes;
    if (writer.send(this.#output)) return;
    if (this.#output.isTooMuch(!this.isAuthenticated)) this.#holds |= HOLD_OUTPUT;
    if (this.#output.bufferedBytes > UNREAD_BYTES_MAX) this.#cutOff();
  }

  #steerReading(): void {
    // Only by reading does the session notice that a client has gone, whose blocking pop may be running or still be
    // held back.
    const isInWait = (this.#holds & HOLD_BARRIER) !== 0 && this.lastCommand === 'wait';
    const isWaiting = isInWait || (this.#holds & HOLD_BLOCKED) !== 0;
    const bytesMax = isWaiting ? BLOCKED_INPUT_BYTES_MAX : this.mustRead ? 0 : HELD_INPUT_BYTES_MAX;
    const shouldRead = (this.#holds & ~HOLD_END) === 0 || this.inputBytes < bytesMax || this.#isEnded;
    if (shouldRead === this.#isReading) return;
    this.#isReading = shouldRead;
    if (shouldRead) this.#connection.resume();
    else this.#connection.pause();
  }

  hold(reason: number): void {
    this.#holds |= reason;
  }

  /** Releases a hold at the next drain. Releasing it now could run commands during the turn of another client. */
  releaseSoon(reason: number): void {
    if ((this.#holds & reason) === 0) return;
    this.#released |= reason;
    this.drainSoon();
  }

  #release(hold: number): void {
    if ((this.#holds & hold) === 0) return;
    this.#holds &= ~hold;
    this.server.onTurn();
    this.#turn();
  }

  #cutOff(): void {
    this.server.onUnread(this);
    this.destroy();
  }

  /** Called every second. `idleMsMax` is the time after which an idle client is closed, or 0 for no limit. */
  onSecond(nowMs: number, idleMsMax: number): void {
    this.#maybeServeOn();
    const idleMs = nowMs - this.lastActiveMs;
    const isHeld = (this.#holds & (HOLD_OUTPUT | HOLD_END)) !== 0;
    const isListening = this.subscriptions !== undefined || this.server.monitors.has(this);
    const isWaiting =
      isListening ||
      this.#queue.length > 0 ||
      (this.#holds & (HOLD_BLOCKED | HOLD_PAUSE | HOLD_DISK | HOLD_ROOM)) !== 0;
    if (isListening && this.#isBehind(nowMs)) {
      this.#cutOff();
    } else if (isHeld && this.#output.bufferedBytes > 0) {
      if (idleMs > UNREAD_MS_MAX) this.#cutOff();
      else this.endedMs = this.#isEnded ? nowMs : 0;
    } else if (this.#isEnded) {
      if (nowMs - this.endedMs > LINGER_MS) this.destroy();
    } else if (idleMsMax > 0 && idleMs > idleMsMax && !isWaiting) {
      this.finish();
    }
  }

  // Events from outside the session's turn.

  drainSoon(): void {
    if (this.#isDrainDue) return;
    this.#isDrainDue = true;
    this.server.drainSoon(this);
  }

  /** Sends the replies that are ready, and resumes taking commands if no hold remains. */
  drain(): void {
    try {
      this.#drainReplies();
    } catch (error) {
      this.#onDefect(error);
    }
  }

  #drainReplies(): void {
    this.#isDrainDue = false;
    const { writer, wallMs } = this.server;
    this.lastActiveMs = wallMs;
    while (this.#replies.writeNext()) if (writer.pendingBytes >= TURN_BYTES_MAX) this.#send();
    this.#send();
    const released = this.#released | (this.#replies.hasRoom ? HOLD_QUEUE : 0);
    this.#released = 0;
    this.#release(released);
    this.#maybeEnd();
  }

  push(frame: Reply, bytes: number, signal: CommitSignal | undefined): void {
    if ((this.#holds & HOLD_END) !== 0) return;
    this.#replies.push(frame, bytes, signal);
    // Publishers do not wait for a subscriber, so holding a slow one would not free the shared memory. It is
    // disconnected instead.
    if (this.#output.isTooMuch(false) || this.#isBehind(this.server.wallMs)) this.#cutOff();
  }

  #isBehind(nowMs: number): boolean {
    this.#backlog ??= new Backlog();
    return this.#backlog.isTooMuch(this.server.config.pushLimit, this.outputBytes, nowMs);
  }

  onUnblocked(reply: Reply | undefined, signal: CommitSignal | undefined): void {
    this.#dispatcher.onUnblocked(reply, signal);
  }

  // Services for commands.

  execute(args: readonly Buffer[]): Reply | Promise<Reply> {
    return runTransaction(this, this.server, args);
  }

  logIn(login: Login): void {
    this.login = login;
    this.guard = this.server.acl.guardOf(this);
    this.#reader.isStranger = false;
  }

  reset(): void {
    this.transaction.end();
    this.#stopListening();
    this.forgetState();
    this.#greet();
  }

  closeAfterReplies(): void {
    this.#holds |= HOLD_END;
    this.#stopListening();
  }

  kill(): void {
    if (this.#isInTurn) this.closeAfterReplies();
    else this.destroy();
  }

  /** Ends as soon as everything received so far is answered. A blocked command gets no answer. */
  finish(): void {
    this.isFinishing = true;
    this.server.blocked.cancel(this);
    if (this.#holds === 0) this.closeAfterReplies();
    this.#maybeEnd();
  }

  destroy(): void {
    this.#leave();
    this.#connection.destroy();
  }

  /**
   * Detaches the client: it runs no more commands, is not served by blocking pops, and no longer counts as a
   * subscriber.
   */
  #leave(): void {
    this.isClosed = true;
    this.isFinishing = true;
    this.#holds |= HOLD_END;
    this.#stopListening();
    this.#replies.cancelStream();
    this.server.blocked.cancel(this);
  }

  #stopListening(): void {
    this.server.broker.channels.unsubscribeAll(this);
    this.server.monitors.remove(this);
    this.server.tracking.stop(this);
  }

  #maybeEnd(): void {
    if ((this.#holds & HOLD_END) === 0 || this.#isEnded || this.#isInTurn) return;
    if (this.#queue.length > 0 || !this.#output.isHandedOver) return;
    this.#isEnded = true;
    this.endedMs = this.server.clock.nowMs();
    this.#connection.end();
    this.#steerReading();
  }
}
