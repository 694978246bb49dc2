/** An adapter that opens no workdir refuses a key, instead of storing the rows without it. */

import { expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import { KeyvNokv } from '../../../src/library/keyv/keyv-nokv.js';
import { ClusterLevel } from '../../../src/library/level/cluster-level.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { KEY } from '../../support/encryption.js';

it('KeyvNokv takes a key beside an open database only if that is encrypted', async () => {
  await using plain = await openDb(createDbEnv(), '/db', { encryptionKey: false });
  await using encrypted = await openDb(createDbEnv(), '/db', KEY);
  expect(() => new KeyvNokv(plain, KEY)).toThrow('Cannot use encryptionKey');
  expect(() => new KeyvNokv(plain, { encryptionKey: false })).not.toThrow();
  expect(() => new KeyvNokv(encrypted, KEY)).not.toThrow();
});

it('ClusterLevel refuses a key before it connects', () => {
  const options = { valueEncoding: 'utf8', ...KEY };
  expect(() => new ClusterLevel([], options)).toThrow('Cannot use encryptionKey');
});
