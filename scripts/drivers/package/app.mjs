/**
 * A third-party application that a bundler turns into one file. It writes more than a memtable, so that workers flush.
 */

import { NokvError, open } from 'nokv';

async function main(workdir, multiProcess) {
  const db = await open(workdir, { memtableBytes: 1024 * 1024, multiProcess });
  for (let i = 0; i < 3000; i++) await db.put(`row${i}`, 'x'.repeat(1000), { durability: 'os' });
  await db.close();
  const refusal = await open(workdir, { unheardOf: 1 }).catch((error) => error);
  console.log(refusal instanceof NokvError ? 'works' : refusal);
}
main(process.argv[2], process.argv[3] === 'multiProcess');
