/** Runs the commands of an append-only file on a store whose clock stands still (replay-aof.ts). */

import { subcommand, word } from '../../redis/arguments/arguments.js';
import type { View } from '../../redis/backend.js';
import { CommandTable } from '../../redis/command-table.js';
import { type DataCommand, runData } from '../../redis/command.js';
import { DATA_COMMANDS } from '../../redis/commands/data-commands.js';
import { Keyspace } from '../../redis/keyspace/keyspace.js';
import { shown, wrongArity } from '../../redis/protocol/error-text.js';
import { RedisError, type Reply } from '../../redis/protocol/reply.js';
import { DATABASES } from '../../redis/rows/row-keys.js';
import { FUNCTION_SUBCOMMANDS, type LibraryLoader } from '../../redis/scripting/functions/function-subcommands.js';
import { HASH_REPLAYS } from './aof-hash-commands.js';

/** These commands change no data. */
const IGNORED = new Set(['SCRIPT', 'PING', 'PUBLISH', 'SPUBLISH']);
const RESTORE = Buffer.from('restore');
const NAME_BYTES_SHOWN = 64;

/** A keyspace whose commands see the real time, although no key of its view expires. */
class PresentKeyspace extends Keyspace {
  presentMs = 0;

  override get nowMs(): number {
    return this.presentMs;
  }
}

export class AofCommands {
  readonly #table = new CommandTable(DATA_COMMANDS);
  readonly #loader: LibraryLoader;
  readonly #presentMs: number;
  #db = 0;
  /** The commands after a MULTI. They take effect at its EXEC. */
  #queued: Buffer[][] | undefined;

  /** `presentMs` is the real wall time. */
  constructor(loader: LibraryLoader, presentMs: number) {
    this.#loader = loader;
    this.#presentMs = presentMs;
  }

  get isInTransaction(): boolean {
    return this.#queued !== undefined;
  }

  /** Each file begins in database 0. */
  beginFile(): void {
    this.#db = 0;
  }

  /**
   * Runs or queues a command. `onProblem` is called for each command that cannot run, and may throw. @throws
   * AbortedError
   */
  take(view: View, args: Buffer[], onProblem: (problem: string) => void): void {
    const name = word(args[0]);
    if (name === 'MULTI') {
      this.#queued ??= [];
    } else if (name === 'EXEC') {
      const queued = this.#queued ?? [];
      this.#queued = undefined;
      for (const one of queued) this.take(view, one, onProblem);
    } else if (this.#queued !== undefined) {
      this.#queued.push(args);
    } else if (name === 'SELECT') {
      this.#db = Number(word(args[1]) || NaN);
    } else if (!IGNORED.has(name)) {
      const problem = this.#attempt(view, args);
      if (problem !== undefined) {
        onProblem(`the command ${shown(args[0], NAME_BYTES_SHOWN)} of database ${this.#db}: ${problem}`);
      }
    }
  }

  /** Returns the problem if the command cannot run. */
  #attempt(view: View, args: Buffer[]): string | undefined {
    const replay = HASH_REPLAYS.get(word(args[0]));
    try {
      if (replay === undefined) this.#run(view, args);
      else replay(args, (one) => this.#run(view, one));
      return undefined;
    } catch (error) {
      if (error instanceof RedisError) return error.text;
      throw error;
    }
  }

  /** @throws RedisError, also in place of an error reply */
  #run(view: View, args: Buffer[]): Reply {
    const name = word(args[0]);
    const isFunction = name === 'FUNCTION';
    const entry = this.#table.find(name === 'RESTORE-ASKING' ? RESTORE : (args[0] as Buffer));
    if (entry === undefined && !isFunction) throw new RedisError('it is not supported');
    const isKnown = Number.isInteger(this.#db) && this.#db >= 0 && this.#db < DATABASES;
    if (!isKnown && !isFunction && name !== 'FLUSHALL') {
      throw new RedisError(`a database above ${DATABASES - 1} is not supported`);
    }
    if (entry !== undefined && (args.length < entry.argsMin || args.length > entry.argsMax)) {
      throw wrongArity(entry.name);
    }
    const reply = this.#execute(view, entry?.command, args);
    if (reply instanceof RedisError) throw reply;
    return reply;
  }

  /** Without a `command`, it runs FUNCTION. */
  #execute(view: View, command: DataCommand | undefined, args: Buffer[]): Reply {
    if (command === undefined) {
      const run = subcommand('function', FUNCTION_SUBCOMMANDS, args);
      return run(this.#loader, new Keyspace(view, 0, 2), args);
    }
    if (!needsPresent(command, args)) return runData(command, new Keyspace(view, this.#db, 2), args);
    const keyspace = new PresentKeyspace(view, this.#db, 2);
    keyspace.presentMs = this.#presentMs;
    return runData(command, keyspace, args);
  }
}

/**
 * True if a command needs the real time. XCLAIM would cut its delivery time to the stopped clock. Redis logs absolute
 * expiry times, but before version 7 it logged RESTORE with a relative one, and other programs that write such files
 * use relative times too.
 */
function needsPresent({ name, group }: DataCommand, args: readonly Buffer[]): boolean {
  const hasOption = (from: number, ...options: string[]): boolean =>
    args.slice(from).some((one) => options.includes(word(one)));
  if (name === 'set') return hasOption(3, 'EX', 'PX');
  if (name === 'getex') return hasOption(2, 'EX', 'PX');
  if (name === 'restore') return word(args[2]) !== '0' && !hasOption(4, 'ABSTTL');
  return group === 'stream' || ['expire', 'pexpire', 'hexpire', 'hpexpire', 'setex', 'psetex'].includes(name);
}
