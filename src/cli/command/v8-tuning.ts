/**
 * Tunes V8 in a process that only NoKV runs in. The library never changes V8 flags. Call these functions after the
 * start, because a changed flag invalidates the code cache of Node's built-in modules.
 */

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { MIB } from '../../base/limits.js';

/** V8's default is 920. */
const INLINED_BYTES = 3000;
/** Beyond this size, V8's own limit leaves enough room, and a fixed factor would waste memory. */
const SMALL_HEAP_BYTES = 96 * MIB;
const SMALL_HEAP_GROWTH_PERCENT = 300;
/** With this value, V8 chooses the growth itself. */
const DEFAULT_GROWTH_PERCENT = 0;
const HEAP_CHECK_MS = 2000;

/**
 * A Redis command passes through many small functions. It takes up to a tenth less time when V8 may inline more of
 * them.
 */
export function inlineMore(): void {
  setFlag('--max-inlined-bytecode-size-cumulative', INLINED_BYTES);
}

/**
 * Keeps the objects of requests in V8's young generation. If most objects of one allocation site survive a minor
 * collection, as they do in a burst of pipelined commands, V8 allocates all later ones in the old generation. There
 * they keep their whole request alive until the next full collection. A server has most of its long-lived data outside
 * the heap, so it gains little from that rule.
 */
export function keepRequestsYoung(): void {
  setFlag('--allocation-site-pretenuring', false);
}

/**
 * Lets minor garbage collections free the buffers of incoming frames, so that the allocator reuses their memory. V8
 * counts new buffers against the limit of the old generation, which it sets only about 12 MiB above a small heap. A
 * store or a backup would otherwise collect its whole heap after every 12 MiB that it receives.
 */
export function leaveRoomForBuffers(): void {
  let current = DEFAULT_GROWTH_PERCENT;
  const check = (): void => {
    const isSmall = getHeapStatistics().used_heap_size < SMALL_HEAP_BYTES;
    const percent = isSmall ? SMALL_HEAP_GROWTH_PERCENT : DEFAULT_GROWTH_PERCENT;
    if (percent !== current) setFlag('--heap-growing-percent', percent);
    current = percent;
  };
  check();
  setInterval(check, HEAP_CHECK_MS).unref();
}

/** Does nothing in another runtime, or if the user has given the flag to Node. */
function setFlag(flag: string, value: number | false): void {
  if (process.versions.bun !== undefined || 'Deno' in globalThis) return;
  if (process.execArgv.some((arg) => arg.startsWith(flag))) return;
  setFlagsFromString(value === false ? `--no-${flag.slice(2)}` : `${flag}=${value}`);
}
