/** Loads the function libraries of an import without a gateway, and stores them in the target. */

import { NokvError } from '../../base/errors.js';
import { AMPLE_MEMORY } from '../../base/memory-size.js';
import { NodeClock } from '../../env/node-clock.js';
import { SCRIPT_TOOLS } from '../../env/script-tools.js';
import type { Backend } from '../../redis/backend.js';
import { Keyspace } from '../../redis/keyspace/keyspace.js';
import { AbortedError, RedisError } from '../../redis/protocol/reply.js';
import { LIBRARY_ROWS } from '../../redis/rows/row-keys.js';
import type { LibraryLoader } from '../../redis/scripting/functions/function-subcommands.js';
import { changeLibraries, readCatalog } from '../../redis/scripting/functions/library-rows.js';
import type { LibraryCode, LoadedLibrary } from '../../redis/scripting/functions/library.js';
import { Interpreter } from '../../redis/scripting/interpreter.js';
import { compileLua, isCrash, type LuaCode, OutOfMemory, scriptLimitsOf } from '../../redis/scripting/lua/machine.js';
import { LOAD_TIMEOUT } from '../../redis/scripting/script-engine.js';

/** Redis has loaded these libraries within half a second, so this limit only ends one that it would have refused. */
const LOAD_MS_MAX = 10_000;

export class ImportLoader implements LibraryLoader {
  readonly sha1 = SCRIPT_TOOLS.sha1;
  readonly #clock = new NodeClock();
  #code: LuaCode | undefined;
  #interpreter: Interpreter | undefined;
  #deadlineMs = Infinity;

  /** Finds out which functions a library registers. @throws RedisError if it does not load */
  load(code: LibraryCode): LoadedLibrary {
    this.#code ??= compileLua(SCRIPT_TOOLS.luaBinary(), scriptLimitsOf(AMPLE_MEMORY));
    this.#deadlineMs = this.#clock.monotonicMs() + LOAD_MS_MAX;
    const interpreter = (this.#interpreter ??= new Interpreter(
      this.#code,
      this.sha1,
      () => this.#checkTime(),
      'functions',
    ));
    try {
      interpreter.compileLibrary(code);
      const functions = interpreter.registerFunctions(code.name, () => undefined);
      interpreter.forgetLibrary(code.name);
      return { ...code, functions };
    } catch (error) {
      const isTooLarge = error instanceof OutOfMemory || isCrash(error);
      throw isTooLarge ? new RedisError('ERR it needs too much memory') : error;
    } finally {
      if (!interpreter.isReusable) this.#interpreter = undefined;
    }
  }

  loadLibraries(_keyspace: Keyspace, _args: readonly Buffer[], libraries: readonly LibraryCode[]): LoadedLibrary[] {
    return libraries.map((code) => this.load(code));
  }

  forgetLibrary(): void {
    // `load` keeps no library.
  }

  #checkTime(): void {
    if (this.#clock.monotonicMs() > this.#deadlineMs) throw LOAD_TIMEOUT;
  }
}

/**
 * Stores the libraries in one write, and returns how many it has stored. They replace those of the same name, unless
 * `keepsExisting`.
 * @throws NokvError NOKV_CONFLICT if another library of the target has one of their functions, or if they exceed a
 * limit
 */
export async function storeLibraries(
  backend: Backend,
  libraries: readonly LoadedLibrary[],
  keepsExisting: boolean,
): Promise<number> {
  if (libraries.length === 0) return 0;
  try {
    return await backend.update([LIBRARY_ROWS.start], (view) => {
      const keyspace = new Keyspace(view, 0, 2);
      const catalog = readCatalog(keyspace);
      const kept = new Set(keepsExisting ? catalog.map(({ name }) => name) : []);
      const added = libraries.filter(({ name }) => !kept.has(name));
      const names = new Set(added.map(({ name }) => name));
      changeLibraries(keyspace, catalog, (name) => names.has(name), added);
      return added.length;
    });
  } catch (error) {
    const reply = error instanceof AbortedError ? error.reply : error;
    if (!(reply instanceof RedisError)) throw error;
    throw new NokvError('NOKV_CONFLICT', `Cannot import the function libraries: ${reasonOf(reply)}`, {
      hint: 'Nothing was written. Remove a library from the target or the source with FUNCTION DELETE, and import again',
    });
  }
}

export function reasonOf({ text }: RedisError): string {
  return text.replace(/^ERR /, '');
}
