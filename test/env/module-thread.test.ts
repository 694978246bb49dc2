import { describe, expect, it } from 'vitest';
import { ModuleThread } from '../../src/env/workers/module-thread.js';

/** A module of one function, which sees `port`. */
const moduleOf = (body: string): string =>
  `data:text/javascript,${encodeURIComponent(
    `import { parentPort as port } from 'node:worker_threads'; export function serve() { ${body} }`,
  )}`;

describe('ModuleThread', () => {
  it('answers calls in their order', async () => {
    const echo = `port.on('message', (request) => port.postMessage({ result: request * 2 }));`;
    const thread = new ModuleThread(moduleOf(echo), 'echo');
    expect(await Promise.all([1, 2, 3].map((n) => thread.call(n)))).toEqual([2, 4, 6]);
    await thread.terminate();
    await expect(thread.call(4)).rejects.toMatchObject({ code: 'NOKV_IO' });
  });

  it.each([
    ['throws', `throw new Error('out of luck');`, 'out of luck'],
    ['ends', `port.on('message', () => process.exit(0));`, undefined],
  ])('rejects the calls in flight when the thread %s', async (_what, body, why) => {
    const thread = new ModuleThread(moduleOf(body), 'short');
    const calls = [thread.call(1), thread.call(2)];
    for (const call of calls) await expect(call).rejects.toMatchObject({ code: 'NOKV_IO' });
    const error = (await calls[0]!.catch((thrown: unknown) => thrown)) as { cause?: Error };
    expect(error.cause?.message).toBe(why);
  });
});
