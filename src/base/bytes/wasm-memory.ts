/** Access to WebAssembly, which a runtime may lack. Importing this module compiles and allocates nothing. */

import { KIB } from '../limits.js';

export const WASM_PAGE_BYTES = 64 * KIB;

interface WasmMemory {
  readonly buffer: ArrayBuffer;
}

/** The part of the WebAssembly API that NoKV uses. TypeScript declares this API only in its browser libraries. */
interface WebAssemblyApi {
  readonly Memory: new (pages: { initial: number; maximum: number }) => WasmMemory;
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: object };
}

export const webAssembly = (): WebAssemblyApi | undefined =>
  (globalThis as { WebAssembly?: WebAssemblyApi }).WebAssembly;

/**
 * Returns a memory of a fixed size, which must be a multiple of WASM_PAGE_BYTES, or undefined if WebAssembly is
 * unavailable.
 */
export function newWasmMemory(bytes: number): WasmMemory | undefined {
  const api = webAssembly();
  const pages = bytes / WASM_PAGE_BYTES;
  try {
    return api && new api.Memory({ initial: pages, maximum: pages });
  } catch {
    // A WebAssembly memory reserves gigabytes of address space, which may exceed the limit of the process (ulimit -v).
    return undefined;
  }
}
