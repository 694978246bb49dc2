/** The errors about malformed addresses. */

import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { connect } from '../../../src/library/client/index.js';

it.each([
  'nokv://shop:hunter2@127.0.0.1:1',
  'shop:hunter2@127.0.0.1',
  'hunter2@127.0.0.1:1',
  'nokv://shop:hunter2,hunter2@127.0.0.1:1,127.0.0.1:2',
  '127.0.0.1:1?password=hunter2',
])('connect refuses %s without repeating the password', async (address) => {
  for (const given of [address, [address]]) {
    const error = await connect(given).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'NOKV_INVALID' });
    expect(inspect(error, { depth: 9 })).not.toContain('hunter2');
  }
});
