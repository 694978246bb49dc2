/**
 * One WebAssembly instance of the interpreter, with its memory and its imports. The imports provide only longjmp,
 * memory growth up to a limit, and the time check. Those for files and processes throw. The package's own JavaScript
 * is not used.
 *
 * Lua catches only a longjmp. Any other exception unwinds through all of Lua's frames, including pcall.
 */

import { GIB, KIB, MIB } from '../../../base/limits.js';
import type { MemorySize } from '../../../base/memory-size.js';
import type { CApi, CFunction } from './c-api.js';
import { FUEL_ADDRESS, withLoopChecks } from './loop-checks.js';

/** Node provides this global, but its types come only with the DOM typings. */
declare const WebAssembly: {
  readonly Module: {
    new (binary: Uint8Array): object;
    imports(module: object): { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new (module: object, imports: object) => { readonly exports: unknown };
  readonly RuntimeError: new () => Error;
};

const PAGE_BYTES = 64 * KIB;
/** The number of loop iterations between two time checks, which is about a millisecond. */
const FUEL = 100_000;
/** The import that loop checks call. Only the os library would use it, and that is never opened. */
const CHECK_IMPORT = 'emscripten_date_now';
const LONGJMP = Symbol('longjmp');

/** (module (func (export "f") (import "m" "f") (param i32) (result i32))): a table takes only such exports. */
const ADAPTER = '0061736d01000000' + '01060160017f017f' + '020701016d01660000' + '07050101660000';

/** A script exceeds its ScriptLimits. */
export class OutOfMemory extends Error {}

/** True if the interpreter has run out of native stack or hit a trap. */
export function isCrash(error: unknown): error is Error {
  return error instanceof RangeError || error instanceof WebAssembly.RuntimeError;
}

export interface ScriptLimits {
  /** The limit on the memory of the interpreter, and on the values that are copied out of it. */
  readonly bytes: number;
  /** The limit on the heap that the objects of those values take. */
  readonly heapBytes: number;
}

export function scriptLimitsOf({ heapBytes, totalBytes }: MemorySize): ScriptLimits {
  const bytes = Math.min(GIB, MIB * Math.floor(totalBytes / 2 / MIB));
  return { bytes, heapBytes: heapBytes / 2 };
}

/** Compiled once, for any number of machines. */
export interface LuaCode {
  readonly interpreter: object;
  readonly adapter: object;
  readonly limits: ScriptLimits;
}

export function compileLua(binary: Uint8Array, limits: ScriptLimits): LuaCode {
  const { Module } = WebAssembly;
  const callee = Module.imports(new Module(binary)).findIndex(({ name }) => name === CHECK_IMPORT);
  return {
    interpreter: new Module(withLoopChecks(binary, callee)),
    adapter: new Module(Buffer.from(ADAPTER, 'hex')),
    limits,
  };
}

export class Machine {
  readonly c: CApi;
  readonly limits: ScriptLimits;
  /** The Lua thread that calls of the API work on. In a host function it is the caller. */
  state: number;
  /** Views of all memory. Any call that allocates may replace them. */
  heap: Buffer;
  words: Int32Array;
  readonly #emptyStack: number;
  readonly #adapter: object;
  readonly #checkTime: () => void;
  readonly #functions: (CFunction | undefined)[] = [];

  /** `checkTime` is called at any point of the interpreter. After it has thrown, the machine must not be used. */
  constructor({ interpreter, adapter, limits }: LuaCode, checkTime: () => void) {
    this.limits = limits;
    this.#adapter = adapter;
    this.#checkTime = checkTime;
    this.c = new WebAssembly.Instance(interpreter, this.#imports(interpreter)).exports as CApi;
    this.heap = Buffer.from(this.c.memory.buffer);
    this.words = new Int32Array(this.c.memory.buffer);
    this.#refuel();
    this.c.__wasm_call_ctors();
    this.#emptyStack = this.c.emscripten_stack_get_current();
    this.state = this.c.luaL_newstate();
  }

  /** Makes a C function of `run`, which returns the number of its results. Returns the pointer; it is never freed. */
  register(run: () => number): number {
    const f = (state: number): number => {
      const before = this.state;
      this.state = state;
      const results = run();
      this.state = before;
      return results;
    };
    const { exports } = new WebAssembly.Instance(this.#adapter, { m: { f } });
    const table = this.c.__indirect_function_table;
    const pointer = table.grow(1);
    table.set(pointer, (exports as { f: CFunction }).f);
    return pointer;
  }

  functionAt(pointer: number): CFunction {
    return (this.#functions[pointer] ??= this.c.__indirect_function_table.get(pointer));
  }

  /** Charges work of the host, measured in loop iterations, towards the next time check. */
  spend(fuel: number): void {
    const left = (this.words[FUEL_ADDRESS >> 2] as number) - fuel;
    this.words[FUEL_ADDRESS >> 2] = left;
    if (left >= 0) return;
    this.#refuel();
    this.#checkTime();
  }

  /** Resets the C stack and the fuel before a new call, because an exception may have left frames on the stack. */
  restart(): void {
    this.c._emscripten_stack_restore(this.#emptyStack);
    this.#refuel();
  }

  #refuel(): void {
    this.words[FUEL_ADDRESS >> 2] = FUEL;
  }

  #imports(interpreter: object): object {
    const given: Readonly<Record<string, (...args: number[]) => unknown>> = {
      [CHECK_IMPORT]: () => this.spend(1),
      invoke_vii: (pointer, first, second) => this.#catchLongjmp(pointer, first, second),
      _emscripten_throw_longjmp: () => {
        throw LONGJMP;
      },
      emscripten_resize_heap: (bytes) => this.#grow(bytes >>> 0),
      // This returns an error, so the C library starts without an environment.
      environ_sizes_get: () => 1,
    };
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module, name } of WebAssembly.Module.imports(interpreter)) {
      const refuse = (): never => {
        throw new Error(`lua: the interpreter has called ${name}`);
      };
      (imports[module] ??= {})[name] = given[name] ?? refuse;
    }
    return imports;
  }

  #catchLongjmp(pointer: number, first: number, second: number): void {
    const { c, state } = this;
    const stack = c.emscripten_stack_get_current();
    try {
      this.functionAt(pointer)(first, second);
    } catch (error) {
      c._emscripten_stack_restore(stack);
      this.state = state;
      if (error !== LONGJMP) throw error;
      c.setThrew(1, 0);
      this.spend(FUEL / 100);
    }
  }

  #grow(bytes: number): boolean {
    if (bytes > this.limits.bytes) throw new OutOfMemory();
    const wanted = Math.min(Math.max(bytes, 2 * this.heap.length), this.limits.bytes);
    this.c.memory.grow(Math.ceil((wanted - this.heap.length) / PAGE_BYTES));
    this.heap = Buffer.from(this.c.memory.buffer);
    this.words = new Int32Array(this.c.memory.buffer);
    return true;
  }
}
