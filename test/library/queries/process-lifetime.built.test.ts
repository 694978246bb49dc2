/** Tests when a live list keeps its process alive. It runs the build in a separate process. */

import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

/** The second list is abandoned while its row has a day to live, and the database stays open. */
const SCRIPT = `
  const { open } = await import(process.argv[1]);
  const db = await open(process.argv[2], { keyEncoding: 'utf8', valueEncoding: 'json' });
  await db.put('session', 1, { ttlMs: 500 });
  for await (const { rows } of db.live()) if (rows.length === 0) break;
  await db.put('session', 1, { ttlMs: 86_400_000 });
  console.log((await db.live().next()).value.rows.length);
`;

it('keeps the process alive for an expiry only while the consumer waits', () => {
  const args = [SCRIPT, pathToFileURL(`${ROOT}/dist/index.js`).href, temporaryDirectory()];
  expect(runNode(['--input-type=module', '--eval', ...args])).toMatchObject({ status: 0, stdout: '1\n', stderr: '' });
});
