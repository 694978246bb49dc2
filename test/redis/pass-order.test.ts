import { expect, it } from 'vitest';
import { PassOrder } from '../../src/redis/blocking/serve-in-passes.js';
import { DATA_COMMANDS } from '../../src/redis/commands/data-commands.js';
import { Keyspace } from '../../src/redis/keyspace/keyspace.js';
import { Waiter } from '../../src/redis/waiters/waiter.js';
import { bytes } from './backend/embedded/backend-fixture.js';
import { run } from './keyspace/keyspace-fixture.js';
import { MemoryBackend } from './memory-backend.js';

it('a client is served from its first key, also when the pass over its second key comes first', async () => {
  const backend = new MemoryBackend();
  const args = ['blpop', 'urgent', 'later', '0'].map(bytes);
  const waiter = new Waiter(
    { db: 0, protocol: 2, onUnblocked: () => undefined },
    DATA_COMMANDS.find(({ name }) => name === 'blpop')!,
    args,
    { keys: args.slice(1, 3), type: 'list', timeoutMs: 0, timeoutReply: null },
  );
  await run(backend, 0, 'RPUSH', 'urgent', 'a');
  await run(backend, 0, 'RPUSH', 'later', 'b');
  const body = new PassOrder().next(waiter, bytes('later')).run;
  expect(await backend.update([], (view) => body(new Keyspace(view, 0, 2)))).toEqual(['urgent', 'a'].map(bytes));
});
