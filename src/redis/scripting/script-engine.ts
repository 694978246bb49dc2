/**
 * Compiles and runs scripts within their limits of time and memory.
 *
 * Loading Lua takes long enough to use up a short TTL. Callers therefore call `load` before they fix the time of a
 * script. If the interpreter is missing nevertheless, the script loads it.
 */

import type { Log } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { OUT_OF_MEMORY } from '../commands/size-admission.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { OVERSIZED } from '../oversized.js';
import { ownArguments } from '../protocol/own-arguments.js';
import { AbortedError, RedisError, type Reply } from '../protocol/reply.js';
import { MicrosecondCounter } from '../protocol/time-replies.js';
import type { Script } from '../script.js';
import { sliceLeftMs } from '../time-slice.js';
import type { FunctionCall, LibraryCode, LoadedLibrary } from './functions/library.js';
import { Interpreter, type InterpreterKind } from './interpreter.js';
import type { Invocation } from './invocation.js';
import { compileLua, isCrash, type LuaCode, OutOfMemory, type ScriptLimits, scriptLimitsOf } from './lua/machine.js';
import type { ScriptCalls } from './redis-library.js';
import { LOG_LINES_MAX, type RunHost, ScriptRun, type ScriptServer } from './script-run.js';
import { SlowRun, SlowScripts } from './slow-scripts.js';

/**
 * Limits for one invocation on a cluster. Without them, a script that reads different keys in each run would never end.
 */
const RUNS_MAX = 10_000;
const SPENT_MS_MAX = 30_000;
const TIME_IS_UP = Symbol('time is up');
/** The time for the top level of a library, as in Redis. */
const LOAD_MS_MAX = 500;
export const LOAD_TIMEOUT = new RedisError('ERR Error registering functions: ERR FUNCTION LOAD timeout');

/** What scripts need from outside the gateway. */
export interface ScriptTools {
  /** The WebAssembly of wasmoon-lua5.1. */
  luaBinary(): Uint8Array;
  /** 40 hexadecimal digits, lower case. */
  sha1(bytes: Uint8Array): string;
}

export class ScriptEngine implements RunHost {
  readonly slow: SlowScripts;
  readonly limits: ScriptLimits;
  readonly #tools: ScriptTools;
  #code: LuaCode | undefined;
  readonly #interpreters = new Map<InterpreterKind, Interpreter>();
  /** Monotonic milliseconds; Infinity while no script runs. */
  #deadlineMs = Infinity;
  readonly #microseconds: MicrosecondCounter;

  constructor(
    readonly server: ScriptServer,
    readonly log: Log,
    tools: ScriptTools,
  ) {
    this.slow = new SlowScripts(server, log);
    this.limits = scriptLimitsOf(server.config.memory);
    this.#tools = tools;
    this.#microseconds = new MicrosecondCounter(server.random);
  }

  usedBytes(kind: InterpreterKind): number {
    return this.#interpreters.get(kind)?.usedBytes ?? 0;
  }

  /**
   * Loads an interpreter. Returns true if it was missing. It ignores a failure, which the next script meets again and
   * reports.
   */
  load(kind: InterpreterKind): boolean {
    if (this.#interpreters.has(kind)) return false;
    try {
      this.#load(kind);
      return true;
    } catch {
      return false;
    }
  }

  /** @throws RedisError for an error of syntax; else as `run` */
  compile(keyspace: Keyspace, script: Script): void {
    this.#withLimits(keyspace, 'scripts', script, (interpreter) => interpreter.compile(script));
  }

  forget(script: Script): void {
    this.#interpreters.get('scripts')?.forget(script);
  }

  forgetAll(): void {
    this.#interpreters.delete('scripts');
  }

  /** Compiles a library and runs its top level. @throws RedisError if it does not load; else as `run` */
  loadLibrary(keyspace: Keyspace, code: LibraryCode): LoadedLibrary {
    let lines = 0;
    const log: ScriptCalls['log'] = (level, message) => {
      if (++lines <= LOG_LINES_MAX) this.log.write(level, 'redis_script_log', { sha: code.sha, message });
    };
    return this.#withLimits(keyspace, 'functions', code, (interpreter) => {
      interpreter.compileLibrary(code);
      const endMs = this.server.clock.monotonicMs() + LOAD_MS_MAX;
      const isLimiting = endMs < this.#deadlineMs;
      if (isLimiting) this.#deadlineMs = endMs;
      try {
        return { ...code, functions: interpreter.registerFunctions(code.name, log) };
      } catch (error) {
        throw error === TIME_IS_UP && isLimiting ? LOAD_TIMEOUT : error;
      }
    });
  }

  /** Frees the compiled form of a library, or of all libraries if `name` is undefined. */
  forgetLibrary(name: string | undefined): void {
    if (name === undefined) this.#interpreters.delete('functions');
    else this.#interpreters.get('functions')?.forgetLibrary(name);
  }

  /**
   * An error of the script is returned, so that its writes stay.
   * @throws what the store throws; Postponed when its time is used up; AbortedError at any other limit
   */
  run(
    keyspace: Keyspace,
    invocation: Invocation,
    keys: readonly Buffer[],
    values: readonly Buffer[],
    isReadOnly: boolean,
  ): Reply {
    if (invocation.runs > RUNS_MAX || invocation.spentMs > (this.server.spentMsMax ?? SPENT_MS_MAX)) {
      throw stopped('it needs too many rounds of reads for a cluster');
    }
    const { script } = invocation;
    const { clock, sizeLimit } = this.server;
    if (sizeLimit?.isFull === true && !isReadOnly && script.flags?.includes('allow-oom') === false) {
      return OUT_OF_MEMORY;
    }
    const { db, protocol } = keyspace;
    const run = new ScriptRun(this, keyspace, invocation, keys, isReadOnly);
    // A run on a cluster may see wrong rows and be discarded, so it must leave nothing in the variables of a library.
    const isSpeculative = this.server.backend.updateAtOnce === undefined;
    let startMs = clock.monotonicMs();
    keyspace.isInScript = true;
    try {
      const reply =
        'library' in script
          ? this.#withLimits(keyspace, 'functions', script, (interpreter) =>
              interpreter.runFunction(script, keys, values, run, isSpeculative),
            )
          : this.#withLimits(keyspace, 'scripts', script, (interpreter) => interpreter.run(script, keys, values, run));
      run.finish(reply);
      return reply;
    } catch (error) {
      // Do not charge a run that used up its time slice, because slow scripts have their own limit.
      if (error instanceof SlowRun) startMs = clock.monotonicMs();
      throw error;
    } finally {
      invocation.runs++;
      invocation.spentMs += clock.monotonicMs() - startMs;
      keyspace.db = db;
      keyspace.protocol = protocol;
      keyspace.blocked = undefined;
      keyspace.isInScript = false;
    }
  }

  checkTime(): void {
    if (this.server.clock.monotonicMs() > this.#deadlineMs) throw TIME_IS_UP;
  }

  nextMicroseconds(nowMs: number): number {
    return this.#microseconds.next(nowMs);
  }

  #withLimits<T>(
    keyspace: Keyspace,
    kind: InterpreterKind,
    code: Script | LibraryCode | FunctionCall,
    work: (interpreter: Interpreter) => T,
  ): T {
    const resumed = keyspace.resumed instanceof SlowRun ? keyspace.resumed : undefined;
    if (resumed?.verdict !== undefined) throw new AbortedError(resumed.verdict);
    const interpreter = this.#interpreters.get(kind) ?? this.#load(kind);
    const { firstBudgetMs } = this.slow;
    const sliceMs = Math.min(keyspace.sliceMs ?? Infinity, firstBudgetMs);
    const budgetMs = resumed?.budgetMs ?? sliceMs;
    this.#deadlineMs = keyspace.scriptDeadlineMs ??=
      this.server.clock.monotonicMs() + Math.min(budgetMs, sliceLeftMs());
    try {
      return work(interpreter);
    } catch (error) {
      if (error === TIME_IS_UP && resumed === undefined && sliceMs < firstBudgetMs) throw OVERSIZED;
      if (error === TIME_IS_UP) throw resumed ?? this.#slowRunOf(code, budgetMs);
      if (error instanceof OutOfMemory) {
        throw stopped(
          `it needs more than ${Math.floor(Math.min(this.limits.bytes, this.limits.heapBytes) / MIB)} MiB of memory`,
        );
      }
      throw interpreter.hasFailed && isCrash(error) ? stopped(error.message) : error;
    } finally {
      this.#deadlineMs = Infinity;
      if (!interpreter.isReusable) this.#interpreters.delete(kind);
    }
  }

  #slowRunOf(code: Script | LibraryCode | FunctionCall, budgetMs: number): SlowRun {
    const call =
      'library' in code ? { name: code.name, args: ownArguments(code.args), counts: code.readCounts() } : undefined;
    return new SlowRun(this.slow, code.sha, budgetMs, call);
  }

  #load(kind: InterpreterKind): Interpreter {
    this.#code ??= compileLua(this.#tools.luaBinary(), this.limits);
    const interpreter = new Interpreter(this.#code, this.#tools.sha1, () => this.checkTime(), kind);
    this.#interpreters.set(kind, interpreter);
    return interpreter;
  }
}

function stopped(reason: string): AbortedError {
  return new AbortedError(new RedisError(`ERR Script stopped, nothing was written: ${reason}`));
}
