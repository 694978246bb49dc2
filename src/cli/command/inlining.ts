/** Tunes V8 in a process that only NoKV runs in. The library never changes V8 flags. */
import { setFlagsFromString } from 'node:v8';

const FLAG = '--max-inlined-bytecode-size-cumulative';
/** V8's default is 920. */
const BYTES = 3000;

/** A Redis command passes through many small functions. It takes up to a tenth less time when V8 may inline more of them. */
export function inlineMore(): void {
  if (process.versions.bun !== undefined || 'Deno' in globalThis) return;
  if (process.execArgv.some((arg) => arg.startsWith(FLAG))) return;
  setFlagsFromString(`${FLAG}=${BYTES}`);
}
