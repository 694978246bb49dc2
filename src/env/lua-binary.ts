/** Provides the Lua 5.1 interpreter as WebAssembly. The build replaces this module with the embedded bytes. */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** Reads the binary from its package on every call. */
export function luaBinary(): Uint8Array {
  return readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm'));
}
