/** Only Jest runs this file, because it needs `require` after `jest.resetModules`. */
const { open } = require('nokv');

test('shares a database in memory with a second copy of the library', async () => {
  const first = await open(':memory:', { shared: true });
  await first.put('key', 'value');
  await first.flush();
  jest.resetModules();
  const copy = require('nokv');
  const second = await copy.open(':memory:', { shared: true });
  await expect(second.put('key', '', { ifAbsent: true })).rejects.toBeInstanceOf(copy.NokvError);
  await Promise.all([first.close(), second.close()]);
});
