/** A directory as an application leaves it: every kind of row, in all families, killed while it was open. */

import { open } from '../../../dist/index.js';

const [workdir, count = '4000'] = process.argv.slice(2);
const DAY_MS = 86_400_000;
const db = await open(workdir, { memtableBytes: 1 << 20, tableBytes: 1 << 18, durability: 'os' });
const families = ['default', 'lock', 'write'];
let state = 7;
const below = (n) => {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return state % n;
};
for (let i = 0; i < Number(count); i++) {
  const columnFamily = families[below(3)];
  const key = `key-${String(below(3000)).padStart(6, '0')}`;
  const value = `${i}-`.repeat(1 + below(i % 9 === 0 ? 2000 : 20));
  const kind = below(20);
  if (kind === 0) {
    await db.del(key, { columnFamily });
  } else if (kind === 1) {
    await db.put(key, value, { columnFamily, ttlMs: 9 * DAY_MS });
  } else if (kind === 2) {
    await db.put(`own-${below(50)}`, value, { columnFamily, version: 1e6 + i });
  } else if (kind === 3 && i % 50 === 0) {
    await db.deleteRange(`key-00${below(10)}`, `key-00${below(10)}z`, { columnFamily });
  } else {
    void db.put(key, value, { columnFamily });
  }
}
await db.sync();
process.kill(process.pid, 'SIGKILL');
