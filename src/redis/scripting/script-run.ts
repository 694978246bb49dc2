/** One run of a script, outside the interpreter: the commands that it calls, and their statistics. */

import type { Log, LogLevel } from '../../base/env.js';
import { subcommandFault } from '../arguments/arguments.js';
import { databaseArg } from '../arguments/database-argument.js';
import { type Backend, COUNT_NONE } from '../backend.js';
import type { Entry, Server, SessionCommand } from '../client.js';
import { type CommandSpec, runData } from '../command.js';
import { OUT_OF_MEMORY, touchKeys } from '../commands/size-admission.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { Denial } from '../protocol/denial.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import type { Protocol } from '../protocol/resp-writer.js';
import { timeReply } from '../protocol/time-replies.js';
import { CopyBudget } from './copy-budget.js';
import type { Invocation } from './invocation.js';
import type { ScriptLimits } from './lua/machine.js';
import type { ScriptCalls } from './redis-library.js';

const UNKNOWN = new RedisError('ERR Unknown Redis command called from script');
const WRONG_ARITY = new RedisError('ERR Wrong number of args calling Redis command from script');
const NOT_ALLOWED = new RedisError('ERR This Redis command is not allowed from script');
const READ_ONLY = new RedisError('ERR Write commands are not allowed from read-only scripts.');
/** The approximate memory overhead of a write that the backend holds until the commit. */
const WRITE_BYTES = 512;
export const LOG_LINES_MAX = 1000;

/** The gateway, or a leader that runs scripts for gateways. */
export interface ScriptServer extends Pick<Server, 'clock' | 'random' | 'table' | 'config' | 'counters' | 'sizeLimit'> {
  readonly backend: Pick<Backend, 'updateAtOnce'>;
  /** The time that all runs of one invocation may take, if it is not the usual one. */
  readonly spentMsMax?: number | undefined;
  runInScript(run: NonNullable<SessionCommand['runInScript']>, args: readonly Buffer[]): Reply;
  /**
   * Returns the error for a Redis command that is unsupported here, or undefined if Redis does not have the command
   * either.
   */
  unsupported(name: Buffer): RedisError | undefined;
}

export interface RunHost {
  readonly server: ScriptServer;
  readonly log: Log;
  readonly limits: ScriptLimits;
  /** Throws when the time of the script is used up. */
  checkTime(): void;
  /** Below 1000; grows from call to call within one millisecond. */
  nextMicroseconds(nowMs: number): number;
}

export class ScriptRun implements ScriptCalls {
  protocol: Protocol = 2;
  readonly #host: RunHost;
  readonly #keyspace: Keyspace;
  readonly #invocation: Invocation;
  readonly #isReadOnly: boolean;
  /** Writes stay in memory until the script ends. */
  readonly #written: CopyBudget;
  #untrackedKeys: readonly Buffer[];
  /** True while the size limit applies. As in Redis, a script that has begun to write may finish. */
  #isLimited: boolean;
  #reports = 0;
  #logLines = 0;
  /** The last command error, which is not counted yet. If it becomes the script's reply, the session counts it. */
  #lastError: RedisError | undefined;

  constructor(host: RunHost, keyspace: Keyspace, invocation: Invocation, keys: readonly Buffer[], isReadOnly: boolean) {
    this.#host = host;
    this.#written = new CopyBudget(host.limits);
    this.#keyspace = keyspace;
    this.#invocation = invocation;
    this.#untrackedKeys = keys;
    this.#isReadOnly = isReadOnly;
    // A script with a shebang was checked before it started.
    this.#isLimited = invocation.script.flags === undefined;
  }

  call(args: readonly Buffer[]): Reply {
    const { server } = this.#host;
    this.#host.checkTime();
    const entry = server.table.find(args[0] as Buffer);
    const refusal = this.#refusalOf(entry, args);
    const isDenied = refusal instanceof Denial;
    const reply: Reply = isDenied
      ? new RedisError(`ERR ACL failure in script: ${refusal.explanation}`)
      : (refusal ?? this.#execute(entry as Entry, args));
    if (!this.#isUnreported()) return reply;
    if (isDenied) this.#keyspace.caller?.onScriptDenied(refusal);
    this.#count(entry, reply, refusal !== undefined);
    return reply;
  }

  mayCall(args: readonly Buffer[]): boolean | undefined {
    const entry = this.#host.server.table.find(args[0] as Buffer);
    if (entry === undefined) return undefined;
    const guard = this.#keyspace.caller;
    if (guard === undefined) return true;
    const fits = args.length >= entry.argsMin && args.length <= entry.argsMax;
    return fits && guard.rights.denialOf(entry.command, args) === undefined;
  }

  log(level: LogLevel, message: string): void {
    if (++this.#logLines > LOG_LINES_MAX || !this.#isUnreported()) return;
    this.#host.log.write(level, 'redis_script_log', { sha: this.#invocation.script.sha, message });
  }

  random(): number {
    return this.#keyspace.random();
  }

  seconds(): number {
    return this.#host.server.clock.monotonicMs() / 1000;
  }

  /** The script has ended with this reply. */
  finish(reply: Reply): void {
    const text = this.#lastError?.text;
    if (text === undefined || (reply instanceof RedisError && reply.text.startsWith(text))) return;
    this.#host.server.counters.countError(text);
  }

  #refusalOf(entry: Entry | undefined, args: readonly Buffer[]): RedisError | undefined {
    if (entry === undefined) return this.#host.server.unsupported(args[0] as Buffer) ?? UNKNOWN;
    if (args.length < entry.argsMin || args.length > entry.argsMax) return WRONG_ARITY;
    const fault = subcommandFault(entry.command.subcommands, args);
    if (fault !== undefined) return fault === 'unknown' ? UNKNOWN : WRONG_ARITY;
    if (!entry.isForScripts) return NOT_ALLOWED;
    const denial = this.#keyspace.caller?.rights.denialOf(entry.command, args);
    if (denial !== undefined) return denial;
    if (this.#isReadOnly && entry.isPausedAsWrite) return READ_ONLY;
    const isDenied = this.#isLimited && entry.addsData && this.#host.server.sizeLimit?.isFull === true;
    return isDenied ? OUT_OF_MEMORY : undefined;
  }

  #execute(entry: Entry, args: readonly Buffer[]): Reply {
    const { command, isWrite } = entry;
    const keyspace = this.#keyspace;
    const { sizeLimit } = this.#host.server;
    if (sizeLimit !== undefined) touchKeys(sizeLimit, entry, args, keyspace.db);
    if (isWrite) this.#isLimited = false;
    keyspace.protocol = this.protocol;
    keyspace.listener?.onCommand(command, keyspace.db, 'lua', args);
    if (isWrite) this.#written.take(args.reduce(addLength, 0), WRITE_BYTES);
    try {
      if (command.kind === 'session') return this.#runSession(command, args);
      if (!isWrite) this.#trackDeclaredKeys(command);
      return runData(command, keyspace, args);
    } catch (error) {
      if (error instanceof RedisError) return error;
      throw error;
    }
  }

  /**
   * As in Redis, the first read of a script counts as a read of all declared keys: clients cache its result under them.
   */
  #trackDeclaredKeys({ flags }: CommandSpec): void {
    const { view } = this.#keyspace;
    if (view.onCommand === undefined || !flags.includes('readonly')) return;
    view.onCommand(flags);
    view.counting = COUNT_NONE;
    for (const key of this.#untrackedKeys) this.#keyspace.has(key);
    this.#untrackedKeys = [];
  }

  #runSession(command: SessionCommand, args: readonly Buffer[]): Reply {
    if (command.name === 'time') return this.#time();
    // No replica has the writes of a script before it ends.
    if (command.name === 'wait') return 0;
    if (command.name === 'select') {
      this.#keyspace.db = databaseArg(args, 1);
      return OK;
    }
    if (command.runInScript === undefined) return NOT_ALLOWED;
    return this.#host.server.runInScript(command.runInScript, args);
  }

  /**
   * Answers TIME with the closure's time. Scripts of one millisecond get different microseconds, because rate limiters
   * use them as ids.
   */
  #time(): Reply {
    const { nowMs } = this.#keyspace;
    const microseconds = (this.#invocation.microseconds ??= this.#host.nextMicroseconds(nowMs));
    return timeReply(nowMs, microseconds);
  }

  /**
   * True if no earlier run of this invocation got this far, so that the command or log line has not been reported yet.
   */
  #isUnreported(): boolean {
    if (++this.#reports <= this.#invocation.reported) return false;
    this.#invocation.reported = this.#reports;
    return true;
  }

  #count(entry: Entry | undefined, reply: Reply, isRefused: boolean): void {
    const { counters } = this.#host.server;
    if (reply instanceof RedisError) {
      if (this.#lastError !== undefined) counters.countError(this.#lastError.text);
      this.#lastError = reply;
    }
    if (entry === undefined) return;
    if (isRefused) {
      entry.rejected++;
      return;
    }
    counters.commands++;
    entry.calls++;
    if (reply instanceof RedisError) entry.failed++;
  }
}

function addLength(sum: number, bytes: Buffer): number {
  return sum + bytes.length;
}
