/**
 * Runs the commands of one client: refuses them, queues them in a transaction, or runs them on the connection or the
 * store, and hands each reply to replies.ts.
 */

import type { CommitSignal } from '../backend.js';
import type { Client, Entry, SessionCommand } from '../client.js';
import type { Work } from '../closure-runner.js';
import { type DataCommand, type KeyspaceCommand, runData } from '../command.js';
import { touchKeys } from '../commands/size-admission.js';
import { hasBlockOption } from '../commands/stream/read-arguments.js';
import { keyArguments, keysOf } from '../key-positions.js';
import type { Blocked } from '../keyspace/blocked.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { LargeRead } from '../large-reads/large-read.js';
import { Postponed } from '../postponed.js';
import { Denial } from '../protocol/denial.js';
import { unknownCommand } from '../protocol/error-text.js';
import { ownArguments } from '../protocol/own-arguments.js';
import { kept, QUEUED, RedisError, type Reply } from '../protocol/reply.js';
import { monitorLine } from '../push/monitors.js';
import { blockingProgram, commandProgram } from '../remote/programs.js';
import { firstStepOf, runSingle } from '../run-single.js';
import { busyReply } from '../scripting/busy-reply.js';
import { Waiter } from '../waiters/waiter.js';
import { isHttp } from './admission.js';
import { HOLD_BARRIER, HOLD_BLOCKED } from './holds.js';
import { ReadGroups } from './read-groups.js';
import { refusalOf } from './refusal.js';
import type { Replies } from './replies.js';
import { heldBytesOf } from './reply-queue.js';
import type { SessionHost } from './session-host.js';

const NO_ARGUMENTS: readonly Buffer[] = [];

export interface DispatchedClient extends Client {
  readonly server: SessionHost;
  readonly isClosed: boolean;
  /** Stops taking commands for one of the reasons in holds.ts. */
  hold(reason: number): void;
  releaseSoon(reason: number): void;
  destroy(): void;
}

export class Dispatcher {
  /** The table entry of the command that is running, is blocked, or ran last. */
  entry: Entry | undefined = undefined;
  readonly #client: DispatchedClient;
  readonly #server: SessionHost;
  readonly #replies: Replies;
  readonly #reads: ReadGroups;
  /** The inputs of #work, and its output if the command blocks. */
  #command: DataCommand | undefined = undefined;
  #args: readonly Buffer[] = NO_ARGUMENTS;
  #blocked: Blocked | undefined = undefined;
  readonly #work: (keyspace: Keyspace) => Reply | LargeRead;
  /** The client does not want the reply of the blocked command. */
  #isBlockedSilently = false;
  /** True if the blocked command is a blocking pop. */
  #isPopping = false;

  constructor(client: DispatchedClient, replies: Replies) {
    this.#client = client;
    this.#server = client.server;
    this.#replies = replies;
    this.#reads = new ReadGroups(client, client.server, replies);
    // The function is allocated once per client instead of once per command.
    this.#work = (keyspace) => {
      const command = this.#command as DataCommand;
      const reply = runSingle(command, keyspace, this.#args, this.#stepBytesOf(command));
      this.#blocked = keyspace.blocked;
      return reply;
    };
  }

  execute(args: Buffer[]): void {
    const entry = this.#server.table.find(args[0] as Buffer);
    const mayJoinGroup = entry !== undefined && this.#reads.accepts(entry, args);
    if (!mayJoinGroup) this.#reads.submit();
    if (entry === undefined) {
      this.#refuseUnknown(args);
      return;
    }
    const refusal = refusalOf(this.#client, entry, args);
    if (refusal !== undefined) {
      entry.rejected++;
      if (refusal instanceof Denial) this.#onDenied(refusal);
      this.#refuse(entry.name === 'exec' ? this.#client.transaction.abort(refusal) : refusal);
      return;
    }
    if (entry.mayAdminister) this.#server.acl.onAdminCommand(this.#client, entry.command, args);
    const slow = this.#server.scripts?.engine.slow;
    const busy = slow?.isPaused === true ? busyReply(slow, this.#client, entry, args) : undefined;
    if (busy !== undefined) {
      this.#replies.answer(busy, undefined);
      return;
    }
    this.entry = entry;
    const { command } = entry;
    const { sizeLimit } = this.#server;
    if (sizeLimit !== undefined && (!this.#client.isNoTouch || entry.name === 'touch')) {
      touchKeys(sizeLimit, entry, args, this.#client.db);
    }
    if (this.#client.transaction.isOpen && !entry.isAboutTransaction) this.#enqueue(entry, args);
    else if (command.kind === 'session') this.#runSession(entry, command, args);
    else if (mayJoinGroup) this.#joinGroup(entry, args);
    else this.#runData(entry, command, args);
  }

  /** Submits the reads that wait for further commands. */
  endTurn(): void {
    this.#reads.submit();
  }

  #onDenied(denial: Denial): void {
    const client = this.#client;
    this.#server.acl.onDenied(client, denial, client.transaction.isOpen ? 'multi' : 'toplevel');
  }

  #refuseUnknown(args: readonly Buffer[]): void {
    const name = args[0] as Buffer;
    if (!isHttp(name)) {
      this.#refuse(this.#server.unsupported(name) ?? unknownCommand(args));
      return;
    }
    // A page in a browser can send HTTP here, with commands in its body: nothing that follows is run, as in Redis.
    this.#server.onHttp(this.#client);
    this.#client.destroy();
  }

  #refuse(refusal: RedisError): void {
    const { transaction } = this.#client;
    // An invalid command inside MULTI makes EXEC abort the whole transaction.
    if (transaction.isOpen) transaction.isBroken = true;
    this.#replies.answer(refusal, undefined);
  }

  #enqueue(entry: Entry, args: readonly Buffer[]): void {
    const isQueued = this.#client.transaction.add(entry, args);
    const reply = isQueued ? QUEUED : new RedisError('ERR the transaction is too large');
    this.#replies.answer(reply, undefined);
  }

  // Commands of the connection.

  #runSession(entry: Entry, command: SessionCommand, args: readonly Buffer[]): void {
    const client = this.#client;
    const server = this.#server;
    const isPassable = command.isPassable?.(client) === true;
    let reply: Reply | Promise<Reply>;
    try {
      reply = command.run(client, args);
    } catch (error) {
      reply = server.errorReply(error);
    }
    server.onExecuted(client, entry, args);
    if (!(reply instanceof Promise)) {
      this.#replies.answer(reply, entry);
    } else if (isPassable && server.scripts?.engine.slow.isPausedFor(client) !== true) {
      this.#replies.promise(reply, entry);
    } else {
      this.#waitFor(reply, entry);
    }
    // A transaction reports its EXEC to monitors itself, after its commands.
    if (server.monitors.isUsed && entry.name !== 'exec') this.#show(entry, args);
  }

  /** Holds back the later commands of this client until the reply is ready. */
  #waitFor(reply: Promise<Reply | LargeRead>, entry: Entry): void {
    this.#replies.promise(reply, entry);
    this.#client.hold(HOLD_BARRIER);
    const release = (): void => this.#client.releaseSoon(HOLD_BARRIER);
    reply.then(release, release);
  }

  #show({ command }: Entry, args: readonly Buffer[]): void {
    const { db, remoteAddress } = this.#client;
    this.#server.monitors.show(monitorLine(command, db, remoteAddress, args));
  }

  // Commands on data.

  #joinGroup(entry: Entry, args: readonly Buffer[]): void {
    this.#reads.add(entry, args);
    this.#server.onExecuted(this.#client, entry, args);
  }

  #runData(entry: Entry, command: DataCommand, args: readonly Buffer[]): void {
    const server = this.#server;
    if (this.#client.isFinishing && isBlockingPop(command, args)) {
      this.#client.closeAfterReplies();
      return;
    }
    if (server.scripts?.loadLuaFor(command) === true) server.onTurn();
    if (server.monitors.isUsed) this.#show(entry, args);
    const slow = command.kind === 'keyspace' ? this.#runSlowly(command, args) : undefined;
    if (slow !== undefined) this.#waitFor(slow, entry);
    else if (server.backend.updateAtOnce !== undefined) this.#runAtOnce(entry, command, args);
    // The closure may run later, so it needs its own copy of the arguments.
    else if (entry.mayBlock) void this.#runBlocking(command, ownArguments(args));
    else this.#runLater(entry, command, ownArguments(args));
    server.onExecuted(this.#client, entry, args);
  }

  #runSlowly(command: KeyspaceCommand, args: readonly Buffer[]): Promise<Reply> | undefined {
    const client = this.#client;
    const { backend, randomFraction } = this.#server;
    return command.runSlowly?.(backend, client.db, ownArguments(args), randomFraction, client);
  }

  /** Runs a command synchronously on the embedded backend, without allocating functions or promises. */
  #runAtOnce(entry: Entry, command: DataCommand, args: readonly Buffer[]): void {
    const { bodies } = this.#server;
    let reply: Reply | LargeRead;
    try {
      this.#command = command;
      this.#args = args;
      reply = bodies.runAtOnce(this.#client, this.#work);
    } catch (error) {
      if (error instanceof Postponed) {
        this.#resume(entry, command, ownArguments(args), error);
        return;
      }
      reply = this.#server.errorReply(error);
    }
    const blocked = this.#blocked;
    const signal = bodies.waitsFor;
    // Drop the references, so that an idle client does not pin its input buffer.
    this.#args = NO_ARGUMENTS;
    this.#blocked = undefined;
    if (reply instanceof LargeRead) {
      this.#replies.answerBeforeNext(reply, entry);
    } else if (blocked !== undefined && entry.mayBlock) {
      this.#holdBlocked(command, args);
      this.#wait(new Waiter(this.#client, command, args, blocked), signal);
    } else if (signal === undefined) {
      this.#replies.answer(reply, entry);
    } else {
      this.#replies.answerAfter(signal, reply, entry, this.#client.replyMode !== 'on');
    }
  }

  /**
   * Returns 0 if the command must run in one step. The keys that MGET reads in its later steps could not be tracked.
   */
  #stepBytesOf({ name }: DataCommand): number {
    const isTracked = this.#client.tracker?.tracksReads === true;
    return isTracked && name === 'mget' ? 0 : this.#server.config.stepBytes;
  }

  /** Runs a script again after a pause, because it has used up its time slice. */
  #resume(entry: Entry, command: DataCommand, args: readonly Buffer[], postponed: Postponed): void {
    const work = { run: (keyspace: Keyspace): Reply => runData(command, keyspace, args) };
    this.#args = NO_ARGUMENTS;
    postponed.caller = this.#client;
    const reply = postponed.wait().then(() => this.#update(command, args, work, postponed));
    this.#waitFor(reply, entry);
  }

  #runLater(entry: Entry, command: DataCommand, args: readonly Buffer[]): void {
    let reply: Reply | LargeRead | Promise<Reply | LargeRead>;
    try {
      const stepBytes = this.#stepBytesOf(command);
      const run = (keyspace: Keyspace): Reply | LargeRead => {
        const result = runSingle(command, keyspace, args, stepBytes);
        return result instanceof LargeRead ? result : kept(result);
      };
      reply = this.#update(command, args, {
        run,
        program: commandProgram(command, args, stepBytes),
      });
    } catch (error) {
      reply = this.#server.errorReply(error);
    }
    const { group } = this.#server;
    if (group?.isShared(entry.name) === true) {
      const shared = Promise.resolve(reply).then((own) => group.share(entry.name, args, own as Reply));
      this.#waitFor(shared, entry);
    } else if (!(reply instanceof Promise)) {
      this.#replies.answer(reply as Reply, entry);
    }
    // A command over all keys runs beside later commands, and could be overtaken by them when it has to start again.
    else if (command.kind === 'keyspace') {
      this.#waitFor(reply, entry);
    } else {
      this.#replies.promise(reply, entry, heldBytesOf(args));
    }
  }

  #update<T>(command: DataCommand, args: readonly Buffer[], work: Work<T>, resumed?: Postponed): T | Promise<T> {
    const client = this.#client;
    const { backend, bodies } = this.#server;
    const keys = keysOf(command, firstStepOf(command, args, this.#stepBytesOf(command)), client.db);
    return bodies.runResumable<T>(
      client,
      work,
      (body, remote) => backend.update(keys as never, body, client, remote),
      resumed,
    );
  }

  // Blocking commands.

  /**
   * Runs a blocking command on a cluster. Later commands are held from the start, because it is not yet known whether
   * this one blocks.
   */
  async #runBlocking(command: DataCommand, args: readonly Buffer[]): Promise<void> {
    const client = this.#client;
    this.#holdBlocked(command, args);
    try {
      // A push that precedes this command in a pipeline is answered after it has served the clients that were blocked
      // before.
      const { queue } = this.#replies;
      if (queue.length > 0 && this.#server.blocked.awaitsAny(keysOf(command, args, client.db))) {
        await queue.untilEmpty();
      }
      const isWithdrawn = this.#isPopping ? (): boolean => client.isFinishing : undefined;
      const run = (keyspace: Keyspace): Reply | Waiter | undefined => {
        if (isWithdrawn?.() === true) return undefined;
        const reply = kept(runData(command, keyspace, args));
        const { blocked } = keyspace;
        return blocked === undefined ? reply : new Waiter(client, command, args, blocked);
      };
      const program = blockingProgram(client, command, args, isWithdrawn);
      const result = await this.#update<Reply | Waiter | undefined>(command, args, {
        run,
        program,
      });
      if (result instanceof Waiter) this.#wait(result, undefined);
      else this.onUnblocked(result, undefined);
    } catch (error) {
      this.onUnblocked(this.#server.errorReply(error), undefined);
    }
  }

  #holdBlocked(command: DataCommand, args: readonly Buffer[]): void {
    const { tracker } = this.#client;
    if (tracker !== undefined && command.flags.includes('readonly')) {
      this.#server.tracking.onBlocked(tracker, keyArguments(command, args));
    }
    this.#isBlockedSilently = this.#client.replyMode !== 'on';
    this.#isPopping = isBlockingPop(command, args);
    this.#client.hold(HOLD_BLOCKED);
  }

  #wait(waiter: Waiter, signal: CommitSignal | undefined): void {
    // On a cluster, the rights may have been revoked during the first attempt, when the client was not yet among the
    // blocked ones.
    const denial = this.#client.guard?.rights.denialOf(waiter.command, waiter.args);
    if (denial !== undefined) this.#onDenied(denial);
    if (this.#client.isFinishing) this.onUnblocked(undefined, undefined);
    else if (denial !== undefined) this.onUnblocked(denial, undefined);
    else this.#server.blocked.add(waiter, signal);
  }

  /**
   * Implements WaitingClient.onUnblocked. Without a reply, or if the client has left during a pop, the connection is
   * closed, and the commands after the blocked one never run.
   */
  onUnblocked(reply: Reply | undefined, signal: CommitSignal | undefined): void {
    if (reply !== undefined) this.#replies.answerAfter(signal, reply, this.entry as Entry, this.#isBlockedSilently);
    if (reply === undefined || (this.#isPopping && this.#client.isFinishing)) this.#client.closeAfterReplies();
    const { tracker } = this.#client;
    if (tracker !== undefined) this.#server.tracking.onUnblocked(tracker);
    this.#client.releaseSoon(HOLD_BLOCKED);
  }
}

/** True for a command that waits for an element and consumes it. It must not take one for a client that has left. */
function isBlockingPop({ name, flags }: DataCommand, args: readonly Buffer[]): boolean {
  if (!flags.includes('blocking') || !flags.includes('write')) return false;
  return name !== 'xreadgroup' || hasBlockOption(args);
}
