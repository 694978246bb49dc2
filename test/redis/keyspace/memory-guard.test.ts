import { expect, it } from 'vitest';
import { runData } from '../../../src/redis/command.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { Keyspace } from '../../../src/redis/keyspace/keyspace.js';
import { DEFAULT_SETTINGS } from '../../../src/redis/keyspace/settings.js';
import { bytes } from '../backend/embedded/backend-fixture.js';
import { MemoryBackend } from '../memory-backend.js';
import { run } from './keyspace-fixture.js';

it('stops a command under which memory grows, and not one that finds it full', async () => {
  const backend = new MemoryBackend();
  await run(backend, 0, 'RPUSH', 'list', ...Array<string>(50).fill('x'.repeat(100_000)));
  const call = (line: string, usedMemoryShare: () => number): unknown => {
    const command = DATA_COMMANDS.find(({ name }) => line.startsWith(`${name} `))!;
    const settings = { ...DEFAULT_SETTINGS, usedMemoryShare };
    return backend.update([], (view) =>
      runData(command, new Keyspace(view, 0, 2, undefined, settings), line.split(' ').map(bytes)),
    );
  };
  let share = 0;
  const growing = (): number => (share += 0.2);
  await run(backend, 0, 'RPUSH', 'tiny', ...Array<string>(20_000).fill('1'));
  for (const line of ['lpop list 49', 'sort tiny']) {
    expect(() => call(line, growing)).toThrow(
      expect.objectContaining({ text: expect.stringMatching(/^OOM /) as string }),
    );
  }
  expect(call('lrange list 0 3', growing)).toHaveLength(4);
  expect(call('lrange list 0 -1', () => 0.9)).toHaveLength(50);
});
