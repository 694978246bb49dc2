/** The refusal of options that a read would otherwise misunderstand. */

import { expect } from 'vitest';
import { fill, guarantee } from './guarantee.js';

type Read = (options: never) => unknown;

async function expectRefusal(read: Read, options: object, text: string): Promise<void> {
  await expect((async () => await read(options as never))()).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    message: expect.stringContaining(text) as string,
  });
}

guarantee('a read refuses a reverse or a keysOnly that is no boolean', async ({ rows, differs }) => {
  await fill(rows, 'ab');
  const ofRows: Read[] = [
    (options) => rows.scan(options).take(9),
    (options) => rows.page(options),
    (options) => rows.find(options),
    (options) => rows.view((txn) => txn.scan(options).take(9)),
    (options) => rows.view((txn) => txn.page(options)),
  ];
  const ordered: Read[] = [...ofRows, (options) => rows.live(options).next()];
  if (!differs('has no indexes')) {
    const byN = await rows.index('n', { fields: ['n'] });
    ordered.push(
      (options) => byN.scan(options).take(9),
      (options) => byN.page(options),
      (options) => byN.find(options),
      (options) => byN.live(options).next(),
      (options) => rows.find({ where: { n: 1 }, ...(options as object) }),
    );
  }
  for (const value of ['false', 0]) {
    for (const read of ofRows) await expectRefusal(read, { keysOnly: value }, 'keysOnly must be true or false');
    for (const read of ordered) await expectRefusal(read, { reverse: value }, 'reverse must be true or false');
  }
  // An absent parameter of a URL is null.
  expect((await rows.page({ reverse: null, keysOnly: null } as object)).rows).toMatchObject([
    { key: 'a', value: { n: 1 } },
    { key: 'b', value: { n: 1 } },
  ]);
});

guarantee('a call without where names the calls that have it', async ({ rows }) => {
  const calls: Read[] = [(options) => rows.scan(options).take(9), (options) => rows.page(options)];
  const text = 'only find, count and live of a defined collection take';
  for (const call of calls) await expectRefusal(call, { orderBy: 'n' }, text);
  for (const call of [...calls, (options: never) => rows.clear(options)]) {
    await expectRefusal(call, { where: { n: 1 } }, text);
  }
});
