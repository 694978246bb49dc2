import { expect, it } from 'vitest';
import { killAndServe, serve, serveAgain } from '../backend/embedded/backend-fixture.js';
import { fill, read } from './keyspace-fixture.js';

it.each([
  ['kill', killAndServe],
  ['close', serveAgain],
])('collections of one instant share no rows if a %s lies between them', async (_, restart) => {
  let served = await serve();
  const keys = ['a', 'b', 'c'];
  for (const key of keys) {
    await fill(served.backend, 0, key, 1, key);
    served = await restart(served);
  }
  for (const key of keys) expect(await read(served.backend, 0, key)).toEqual([key]);
});
