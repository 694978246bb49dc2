/** Tests that a database is not written where the next build of a framework deletes it. */

import { existsSync, mkdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

it('refuses to write in the standalone output of Next.js, and still reads there', async () => {
  const project = temporaryDirectory();
  const output = join(project, '.next', 'standalone');
  const [inside, outside] = [join(output, 'data'), join(project, 'data')];
  mkdirSync(output, { recursive: true });
  for (const options of [{}, { shared: true }, { multiProcess: true }]) {
    await expect(open(inside, options).then((db) => db.close())).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      message: expect.stringContaining('Next.js') as string,
    });
  }
  expect(existsSync(inside)).toBe(false);

  mkdirSync(outside);
  symlinkSync(outside, join(output, 'link'), 'junction');
  const linked = await open(join(output, 'link'));
  await linked.put('k', 'v');
  await linked.close();

  renameSync(outside, inside);
  await using reader = await open(inside, { readOnly: true });
  expect(reader.has('k')).toBe(true);
});
