/** The side of a ModuleThread (module-thread.ts) that runs in the thread. */

import { parentPort } from 'node:worker_threads';
import { assert } from '../../base/assert.js';
import { errorToPlain } from '../../base/errors.js';

/**
 * Answers each call by what `answer` returns or throws, one after the other. `moved` returns the buffers of a result
 * that the thread gives up.
 */
export function serveCalls(
  answer: (request: never) => unknown,
  moved: (result: unknown) => ArrayBuffer[] = () => [],
): void {
  const port = parentPort;
  assert(port !== null, 'module thread: started outside a worker thread');
  let last = Promise.resolve();
  port.on('message', (request: unknown) => {
    last = last.then(async () => {
      try {
        const result = await answer(request as never);
        port.postMessage({ result }, moved(result));
      } catch (error) {
        port.postMessage({ error: errorToPlain(error) });
      }
    });
  });
}
