/**
 * Opens a restored workdir, and compares every row with the state at the time of the backup. Prints the number of the
 * last write, or the problem, as JSON.
 */

import { open } from '../../../dist/index.js';
import { keyOf, MARK, rowsAfter, valueOf } from './operations.mjs';

const [, , workdir, rowsText] = process.argv;
const rows = Number(rowsText);
const started = performance.now();
const db = await open(workdir, { createIfMissing: false });
const openMs = Math.round(performance.now() - started);
const mark = db.get(MARK);
const last = mark === undefined ? -1 : Number(Buffer.from(mark).toString());
const expected = rowsAfter(last, rows);

let problem;
let row = 0;
for (const { key, value } of db.scan({ prefix: 'row:', reuse: true })) {
  while (row < rows && expected[row] < 0) row++;
  const name = Buffer.from(key).toString();
  if (row === rows || name !== keyOf(row)) {
    problem = `after write ${last} there should be ${row === rows ? 'no row' : keyOf(row)}, not ${name}`;
    break;
  }
  if (valueOf(expected[row]).compare(value) !== 0) {
    problem = `after write ${last} ${name} should be of write ${expected[row]}, not ${Buffer.from(value.subarray(0, 12)).toString('latin1')}`;
    break;
  }
  row++;
}
while (row < rows && expected[row] < 0) row++;
if (problem === undefined && row < rows) problem = `after write ${last} there is no ${keyOf(row)}`;
await db.close();
console.log(JSON.stringify({ last, openMs, problem }));
