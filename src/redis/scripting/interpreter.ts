/**
 * A Lua state with the libraries of Redis, and the scripts or function libraries that it has compiled.
 *
 * A JavaScript exception unwinds through Lua without Lua's cleanup. The resulting state depends on where it was thrown:
 *   - In a command: only the script's Lua thread is broken, and the next script gets a new one. This is routine on a
 *     cluster. It leaks a few dozen bytes of the C heap, which HEAP_BYTES_KEPT bounds.
 *   - Anywhere else (time, memory, native stack): any structure may be half updated, and `isReusable` is false.
 */

import { KIB, MIB } from '../../base/limits.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import type { Script } from '../script.js';
import { CompiledLibraries } from './functions/compiled-libraries.js';
import type { FunctionCall, FunctionInfo, LibraryCode } from './functions/library.js';
import { lineOf, popReply } from './lua-to-reply.js';
import { openBit } from './lua/bit.js';
import {
  DEBUG_BYTES,
  DEBUG_LINE,
  DEBUG_SOURCE,
  GC_COUNT,
  GC_RESTART,
  GC_SET_PAUSE,
  GC_SET_STEP,
  GLOBALS,
  TABLE,
} from './lua/c-api.js';
import { openCjson } from './lua/cjson.js';
import { openCmsgpack } from './lua/cmsgpack.js';
import { Lua } from './lua/lua.js';
import type { LuaCode } from './lua/machine.js';
import { openRandom } from './lua/random.js';
import { protectGlobals, Proxies } from './lua/read-only.js';
import { compileSource, openStandardLibrary } from './lua/standard-library.js';
import { openStruct } from './lua/struct.js';
import { type LibraryHost, openRedis, type ScriptCalls } from './redis-library.js';
import { pushReply } from './reply-to-lua.js';

/** The memory of WebAssembly never shrinks: an interpreter that has grown beyond this is dropped. */
const HEAP_BYTES_KEPT = 64 * MIB;
/** Lua's default for the pause and the step of its collector. */
const GC_PERCENT = 200;

/**
 * As in Redis, scripts and functions have separate interpreters, so SCRIPT FLUSH and FUNCTION FLUSH leave each other
 * alone.
 */
export type InterpreterKind = 'scripts' | 'functions';

export class Interpreter implements LibraryHost {
  readonly sha1: (bytes: Uint8Array) => string;
  readonly #lua: Lua;
  readonly #mainState: number;
  /** References in the registry. */
  readonly #globals: number;
  readonly #errorHandler: number;
  readonly #toString: number;
  readonly #functions = new Map<Script, number>();
  readonly #libraries: CompiledLibraries | undefined;
  /** Functions that undo the settings that a script may have changed. */
  readonly #resets: readonly (() => void)[];
  readonly #debugRecord: number;
  #calls: ScriptCalls | undefined;
  #isInLua = false;
  /** Where the script has failed, as `source:line`; empty if that is not known. */
  #errorPlace = '';

  /** `checkTime` is called every millisecond or so while Lua runs, and may throw. */
  constructor(code: LuaCode, sha1: (bytes: Uint8Array) => string, checkTime: () => void, kind: InterpreterKind) {
    const lua = new Lua(code, checkTime);
    this.sha1 = sha1;
    this.#lua = lua;
    this.#mainState = lua.state;
    this.#debugRecord = lua.c.malloc(DEBUG_BYTES);
    openStandardLibrary(lua);
    openBit(lua);
    openStruct(lua);
    openCmsgpack(lua);
    openRedis(lua, this);
    this.#resets = [openCjson(lua), openRandom(lua, () => this.calls.random()), watchCollector(lua)];
    lua.pushFunction(() => this.#onError());
    this.#errorHandler = lua.keep();
    lua.pushCopy(GLOBALS);
    lua.getField('tostring');
    this.#toString = lua.keep();
    const proxies = new Proxies(lua);
    this.#globals = protectGlobals(lua, proxies);
    this.#libraries = kind === 'functions' ? new CompiledLibraries(lua, proxies, this.#globals) : undefined;
    this.#renewThread();
  }

  get isReusable(): boolean {
    return !this.#isInLua && this.#lua.heap.length <= HEAP_BYTES_KEPT;
  }

  /** True if an exception came from the interpreter itself instead of from a command. */
  get hasFailed(): boolean {
    return this.#isInLua;
  }

  /** The memory that Lua's objects use. */
  get usedBytes(): number {
    return KIB * this.#lua.c.lua_gc(this.#mainState, GC_COUNT, 0);
  }

  get calls(): ScriptCalls {
    return this.#calls as ScriptCalls;
  }

  call(args: readonly Buffer[]): Reply {
    this.#isInLua = false;
    const reply = this.calls.call(args);
    this.#isInLua = true;
    return reply;
  }

  /** Returns the reference of its function. @throws RedisError for an error of syntax */
  compile(script: Script): number {
    const known = this.#functions.get(script);
    if (known !== undefined) return known;
    const lua = this.#enter();
    lua.pushBytes(script.source);
    const reference = compileSource(lua, '@user_script') ? lua.keep() : undefined;
    const message = reference === undefined ? lineOf(lua) : '';
    this.#isInLua = false;
    if (reference === undefined) throw new RedisError(`ERR Error compiling script (new function): ${message}`);
    this.#functions.set(script, reference);
    return reference;
  }

  forget(script: Script): void {
    const reference = this.#functions.get(script);
    if (reference === undefined) return;
    this.#functions.delete(script);
    this.#enter().release(reference);
    this.#isInLua = false;
  }

  /** The error of a script is returned. @throws what `calls` and `checkTime` throw; OutOfMemory; a crash (`isCrash`) */
  run(script: Script, keys: readonly Buffer[], values: readonly Buffer[], calls: ScriptCalls): Reply {
    const reference = this.compile(script);
    const lua = this.#begin(calls);
    lua.pushKept(this.#globals);
    pushReply(lua, keys, 2);
    lua.setField('KEYS');
    pushReply(lua, values, 2);
    lua.setField('ARGV');
    lua.pushKept(this.#errorHandler);
    lua.pushKept(reference);
    return this.#finish(0, script.sha);
  }

  /** Compiles a library in place of any other version of it. @throws RedisError for an error of syntax */
  compileLibrary(code: LibraryCode): void {
    this.#withLibraries((libraries) => libraries.compile(code));
  }

  /** Runs the top level of a compiled library. @throws RedisError if that fails or registers nothing; else as `run` */
  registerFunctions(library: string, log: ScriptCalls['log']): FunctionInfo[] {
    return this.#withLibraries((libraries) => {
      // The top level cannot reach any other of the calls.
      this.#calls = { log } as ScriptCalls;
      const functions = libraries.register(library);
      this.#calls = undefined;
      return functions;
    });
  }

  forgetLibrary(name: string): void {
    this.#withLibraries((libraries) => libraries.forget(name));
  }

  /** Like `run`, for a function. With `isReset`, the local variables of its library get their initial values first. */
  runFunction(
    call: FunctionCall,
    keys: readonly Buffer[],
    values: readonly Buffer[],
    calls: ScriptCalls,
    isReset: boolean,
  ): Reply {
    const { library, name } = call;
    const libraries = this.#libraries as CompiledLibraries;
    if (!libraries.has(library, call.sha)) this.compileLibrary(call.readCode());
    if (isReset || libraries.callbackOf(library, name) === undefined) this.registerFunctions(library, () => undefined);
    const callback = libraries.callbackOf(library, name);
    if (callback === undefined) return new RedisError('ERR Function not found');
    const lua = this.#begin(calls);
    lua.pushKept(this.#errorHandler);
    lua.pushKept(callback);
    pushReply(lua, keys, 2);
    pushReply(lua, values, 2);
    return this.#finish(2, name);
  }

  /** `work` returns a RedisError instead of throwing it, because an exception would mark the interpreter as failed. */
  #withLibraries<T>(work: (libraries: CompiledLibraries) => T | RedisError): T {
    this.#enter();
    const result = work(this.#libraries as CompiledLibraries);
    this.#isInLua = false;
    if (result instanceof RedisError) throw result;
    return result;
  }

  #begin(calls: ScriptCalls): Lua {
    const lua = this.#enter();
    this.#calls = calls;
    this.#errorPlace = '';
    for (const reset of this.#resets) reset();
    return lua;
  }

  /**
   * Calls the function on the stack, which lies between the error handler and its arguments. `name` is for error
   * messages.
   */
  #finish(argumentCount: number, name: string): Reply {
    const lua = this.#lua;
    const status = lua.c.lua_pcall(lua.state, argumentCount, 1, -2 - argumentCount);
    const reply = status === 0 ? popReply(lua, this.calls.protocol) : this.#failure(name);
    this.#calls = undefined;
    this.#isInLua = false;
    return reply;
  }

  #enter(): Lua {
    const lua = this.#lua;
    this.#isInLua = true;
    lua.restart();
    // The last script was ended by an exception.
    if (this.#calls !== undefined) this.#renewThread();
    lua.setTop(0);
    return lua;
  }

  /** Creates a new Lua thread. It is left on the main thread's stack, which protects it from the garbage collector. */
  #renewThread(): void {
    const lua = this.#lua;
    this.#calls = undefined;
    lua.c.lua_settop(this.#mainState, 0);
    lua.state = lua.c.lua_newthread(this.#mainState);
  }

  /** Runs where the error was raised. Notes the place, and turns the error into the text of a reply. */
  #onError(): number {
    const lua = this.#lua;
    const place = this.#placeAt(1);
    this.#errorPlace = place.startsWith('=[C]') ? this.#placeAt(2) : place;
    if (lua.type(-1) === TABLE) {
      lua.getField('err');
      if (!lua.isString(-1)) lua.pushText('ERR unknown error');
      return 1;
    }
    lua.pushText('ERR ');
    lua.pushKept(this.#toString);
    lua.pushCopy(1);
    lua.c.lua_call(lua.state, 1, 1);
    lua.c.lua_concat(lua.state, 2);
    return 1;
  }

  #placeAt(level: number): string {
    const lua = this.#lua;
    const record = this.#debugRecord;
    if (lua.c.lua_getstack(lua.state, level, record) === 0) return '';
    lua.pushText('Sl');
    lua.c.lua_getinfo(lua.state, lua.address(-1), record);
    const source = lua.heap.readInt32LE(record + DEBUG_SOURCE);
    lua.pushSpan(source, lua.heap.indexOf(0, source) - source);
    const place = `${lineOf(lua)}:${lua.heap.readInt32LE(record + DEBUG_LINE)}`;
    lua.pop(2);
    return place;
  }

  #failure(name: string): RedisError {
    const text = lineOf(this.#lua);
    if (this.#errorPlace === '') return new RedisError(`ERR Error running script ${name}, ${text}`);
    return new RedisError(`${text} script: ${name}, on ${this.#errorPlace}.`);
  }
}

/** Returns a function that restores the settings of the garbage collector, if a script may have changed them. */
function watchCollector(lua: Lua): () => void {
  let isTouched = false;
  lua.wrap('_G', 'collectgarbage', (original) => {
    isTouched = true;
    return original();
  });
  return () => {
    if (!isTouched) return;
    isTouched = false;
    for (const what of [GC_RESTART, GC_SET_PAUSE, GC_SET_STEP]) lua.c.lua_gc(lua.state, what, GC_PERCENT);
  };
}
