/** The Lua 5.1 interpreter as WebAssembly. The build puts the bytes themselves in place of this module. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** Reads the bytes anew. */
export function luaBinary(): Uint8Array {
  return readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm'));
}
