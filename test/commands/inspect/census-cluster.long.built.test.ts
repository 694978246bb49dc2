/**
 * `space`, `largest` and `find` against a real store, which is encrypted and answers from a thread.
 * test/tools/diagnose/cluster-inspector.long.test.ts covers several stores, their failures and permissions.
 */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokvAsync, outputOf } from '../support/spawn.js';

const base = suiteDirectory();
const { address } = await startSmallCluster(undefined, { NOKV_ENCRYPTION_KEY: randomBytes(32).toString('hex') });
const nokv = (line: string) => nokvAsync(line.split(' '), {}, base);

async function fill(db: Pick<Awaited<ReturnType<typeof connect>>, 'define' | 'put' | 'close'>): Promise<void> {
  const photos = await db.define<number, { tag: string; data: Buffer }>('photos\x1b');
  await photos.index('byTag', { fields: ['tag'] });
  for (let i = 0; i < 20; i++) await photos.put(i % 10, { tag: 'a', data: randomBytes(30_000 + i) });
  await db.put('user:1', 'Ada');
  await db.close();
}
await fill(await connect(address));
await fill((await open(join(base, 'db'))) as never);

it.for([`--cluster ${address}`, '--workdir db'])('shows collections by name, on target %$', async (target) => {
  const [space, largest, found] = await Promise.all([
    nokv(`space ${target}`),
    nokv(`largest ${target}`),
    nokv(`find 9 --collection photos\x1b ${target}`),
  ]);
  expect(outputOf(space)).toMatch(/^COLLECTION +LIVE +GARBAGE\nphotos\\x1b +29\d KiB +29\d KiB$/m);
  expect(outputOf(largest)).toMatch(/^photos\\x1b +10 +29\d KiB[^]*^photos\\x1b \(indexes\) +10 /m);
  expect(outputOf(largest)).toMatch(/^COLLECTION +KEY +VALUE\nphotos\\x1b +9 +29.\d KiB$/m);
  expect(outputOf(found)).toMatch(/^9 of collection photos\\x1b in default: a reader sees the visible one$/m);
  expect(space.stdout + largest.stdout + found.stdout).not.toContain('\x1b');
  // The last line of the advice is a command that runs as it is printed.
  const command = /^To free most.*\n(?: {2}nokv .*\n)* {2}nokv (.*)$/m.exec(space.stdout)?.[1] ?? '';
  expect(command).toContain(target);
  outputOf(await nokv(command));
});

it('exits with status 3 if no replica has the key, and prints the stores as JSON', async () => {
  const { status, stdout } = await nokv(`find nobody --json --cluster ${address}`);
  expect(status).toBe(3);
  expect(JSON.parse(stdout)).toMatchObject({ data: { stores: [{ store_id: 1, families: [] }], failed_stores: [] } });
});
