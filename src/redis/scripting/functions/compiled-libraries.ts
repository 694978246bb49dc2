/**
 * The libraries that an interpreter has compiled, with the callbacks that they have registered. This is only a cache:
 * the store has the code (library-rows.ts).
 *
 * While the top level of a library runs, its only global is a reduced `redis` table, as in Redis. Registration thus
 * depends on nothing but the code, and gives the same functions on every gateway.
 */

import { RedisError } from '../../protocol/reply.js';
import { FLAGS } from '../../script.js';
import { lineOf } from '../lua-to-reply.js';
import { FUNCTION, GLOBALS, NIL, TABLE } from '../lua/c-api.js';
import type { Lua } from '../lua/lua.js';
import { type Proxies, refuseMissingFields } from '../lua/read-only.js';
import { compileSource } from '../lua/standard-library.js';
import { fail } from '../redis-library.js';
import { CATALOG_BYTES_MAX, FUNCTIONS_MAX, TOO_MANY_FUNCTIONS } from './library-rows.js';
import { type FunctionInfo, type LibraryCode, nameProblem } from './library.js';

/** The members of `redis` that the top level of a library can use, besides `register_function`. */
const SHARED_MEMBERS = [
  ...['log', 'LOG_DEBUG', 'LOG_VERBOSE', 'LOG_NOTICE', 'LOG_WARNING'],
  ...['REDIS_VERSION', 'REDIS_VERSION_NUM'],
];
/** Valkey calls the table `server`, so its libraries may use that name. */
const VALKEY_NAME = 'server';
const LINE_FEED = 0x0a;

const SELF = 'redis.register_function';

/** `chunk` and `callback` are references in Lua's registry. */
interface Compiled {
  readonly sha: string;
  readonly chunk: number;
  /** The registered functions, by their names in lower case. */
  readonly functions: Map<string, { readonly info: FunctionInfo; readonly callback: number }>;
}

export class CompiledLibraries {
  readonly #lua: Lua;
  readonly #libraries = new Map<string, Compiled>();
  /** References of the globals that functions see, and of those that the top level sees. */
  readonly #globals: number;
  readonly #loadGlobals: number;
  /** The library whose top level is running. */
  #loading: Compiled | undefined;
  /** The total size of the descriptions that this library has given. */
  #describedBytes = 0;

  /** `globals` is the result of `protectGlobals`. */
  constructor(lua: Lua, proxies: Proxies, globals: number) {
    this.#lua = lua;
    this.#globals = globals;
    lua.pushTable();
    refuseMissingFields(lua);
    this.#pushLoadApi();
    proxies.replaceTop();
    lua.setField('redis');
    addValkeyName(lua);
    this.#loadGlobals = lua.keep();
    lua.pushKept(globals);
    addValkeyName(lua);
    lua.pop();
  }

  has(name: string, sha: string): boolean {
    return this.#libraries.get(name)?.sha === sha;
  }

  /** Compiles a library in place of any other version of it. Returns the error if it does not compile. */
  compile({ name, sha, text }: LibraryCode): RedisError | undefined {
    const lua = this.#lua;
    // The first line is dropped, but its line end stays, so that errors have the right line numbers.
    lua.pushBytes(text.subarray(text.indexOf(LINE_FEED)));
    if (!compileSource(lua, '@user_function')) {
      return new RedisError(`ERR Error compiling function: ${lineOf(lua)}`);
    }
    this.forget(name);
    this.#libraries.set(name, { sha, chunk: lua.keep(), functions: new Map() });
    return undefined;
  }

  /**
   * Runs the top level of a compiled library, which resets its local variables. Returns its functions, or its error.
   */
  register(name: string): FunctionInfo[] | RedisError {
    const lua = this.#lua;
    const library = this.#libraries.get(name) as Compiled;
    this.#releaseCallbacks(library);
    this.#loading = library;
    this.#describedBytes = 0;
    this.#showGlobals(this.#loadGlobals);
    lua.pushKept(library.chunk);
    const status = lua.c.lua_pcall(lua.state, 0, 0, 0);
    this.#showGlobals(this.#globals);
    this.#loading = undefined;
    if (status === 0 && library.functions.size > 0) {
      return Array.from(library.functions.values(), ({ info }) => info);
    }
    const reason = status === 0 ? 'No functions registered' : failureText(lua);
    this.forget(name);
    return new RedisError(`ERR ${reason}`);
  }

  /** Returns the reference of a function's callback, or undefined if `register` has not run. */
  callbackOf(library: string, name: string): number | undefined {
    return this.#libraries.get(library)?.functions.get(name.toLowerCase())?.callback;
  }

  forget(name: string): void {
    const library = this.#libraries.get(name);
    if (library === undefined) return;
    this.#libraries.delete(name);
    this.#releaseCallbacks(library);
    this.#lua.release(library.chunk);
  }

  #releaseCallbacks({ functions }: Compiled): void {
    for (const { callback } of functions.values()) this.#lua.release(callback);
    functions.clear();
  }

  /** Points the proxy of the globals at another table. */
  #showGlobals(table: number): void {
    const lua = this.#lua;
    lua.c.lua_getmetatable(lua.state, GLOBALS);
    lua.pushKept(table);
    lua.setField('__index');
    lua.pop();
  }

  #pushLoadApi(): void {
    const lua = this.#lua;
    lua.pushTable();
    refuseMissingFields(lua);
    for (const name of SHARED_MEMBERS) {
      // The global `redis` is a proxy, whose metatable leads to the members.
      lua.pushKept(this.#globals);
      lua.getField('redis');
      lua.c.lua_getmetatable(lua.state, -1);
      lua.getField('__index');
      lua.getField(name);
      lua.replace(-5);
      lua.pop(3);
      lua.setField(name);
    }
    lua.pushFunction(() => this.#registerFunction());
    lua.setField('register_function');
  }

  #registerFunction(): number {
    const lua = this.#lua;
    const functions =
      this.#loading?.functions ?? fail(lua, 'ERR redis.register_function can only be called on FUNCTION LOAD command');
    const info = readRegistration(lua);
    const name = info.name.toLowerCase();
    if (functions.has(name)) fail(lua, 'ERR Function already exists in the library');
    // The limits are checked early, because Lua can pass one long string many times, and each use is a copy here.
    this.#describedBytes += info.description?.length ?? 0;
    if (functions.size === FUNCTIONS_MAX || this.#describedBytes > CATALOG_BYTES_MAX) {
      fail(lua, TOO_MANY_FUNCTIONS.text);
    }
    functions.set(name, { info, callback: lua.keep() });
    return 0;
  }
}

/** Copies the field `redis` of the table on top. */
function addValkeyName(lua: Lua): void {
  lua.getField('redis');
  lua.setField(VALKEY_NAME);
}

/** Describes the error value on top of the stack. */
function failureText(lua: Lua): string {
  const isReply = lua.type(-1) === TABLE;
  if (isReply) lua.getField('err');
  const text = lua.isString(-1) ? `${isReply ? '' : 'ERR '}${lineOf(lua)}` : 'ERR unknown error';
  return `Error registering functions: ${text}`;
}

/**
 * Reads the arguments of `redis.register_function`. Invalid arguments raise the Lua errors of Redis.
 * Returns the description of the function, and leaves its callback on top of the stack.
 */
function readRegistration(lua: Lua): FunctionInfo {
  const { top } = lua;
  if (top < 1 || top > 2) fail(lua, `ERR wrong number of arguments to ${SELF}`);
  const info = top === 1 ? readNamed(lua) : readPositional(lua);
  const problem = nameProblem(info.name);
  return problem === undefined ? info : fail(lua, problem);
}

function readPositional(lua: Lua): FunctionInfo {
  if (!lua.isString(1)) fail(lua, `ERR first argument to ${SELF} must be a string`);
  if (lua.type(2) !== FUNCTION) fail(lua, `ERR second argument to ${SELF} must be a function`);
  return { name: lua.text(1), description: undefined, flags: [] };
}

function readNamed(lua: Lua): FunctionInfo {
  if (lua.type(1) !== TABLE) {
    fail(
      lua,
      `ERR calling ${SELF} with a single argument is only applicable to Lua table (representing named arguments).`,
    );
  }
  let name: string | undefined;
  let description: string | undefined;
  let flags: readonly string[] = [];
  // Index 2 receives the callback.
  lua.pushNil();
  lua.pushCopy(1);
  for (lua.pushNil(); lua.next(); lua.pop()) {
    if (!lua.isString(-2)) fail(lua, `ERR named argument key given to ${SELF} is not a string`);
    const key = lua.text(-2).toLowerCase();
    if (key === 'function_name') {
      name = readString(lua, key);
    } else if (key === 'description') {
      description = readString(lua, key);
    } else if (key === 'flags') {
      flags = readFlags(lua);
    } else if (key !== 'callback') {
      fail(lua, `ERR unknown argument given to ${SELF}`);
    } else if (lua.type(-1) !== FUNCTION) {
      fail(lua, `ERR callback argument given to ${SELF} must be a function`);
    } else {
      lua.pushCopy(-1);
      lua.replace(2);
    }
  }
  if (name === undefined) fail(lua, `ERR ${SELF} must get a function name argument`);
  if (lua.type(2) === NIL) fail(lua, `ERR ${SELF} must get a callback argument`);
  lua.setTop(2);
  return { name, description, flags };
}

function readString(lua: Lua, key: string): string {
  if (!lua.isString(-1)) fail(lua, `ERR ${key} argument given to ${SELF} must be a string`);
  return lua.text(-1);
}

/** Returns the flags in the order in which Redis lists them. */
function readFlags(lua: Lua): string[] {
  if (lua.type(-1) !== TABLE) {
    fail(lua, `ERR flags argument to ${SELF} must be a table representing function flags`);
  }
  const given = new Set<string>();
  for (let position = 1; lua.getItem(position) !== NIL; position++) {
    const flag = lua.isString(-1) ? lua.text(-1).toLowerCase() : '';
    if (!FLAGS.includes(flag)) fail(lua, 'ERR unknown flag given');
    given.add(flag);
    lua.pop();
  }
  lua.pop();
  return FLAGS.filter((flag) => given.has(flag));
}
