/**
 * The writes of scripts/drivers/backup.mjs. Write n depends only on n, so `rowsAfter` can compute the rows after any
 * write without a record. Each write is a batch that includes a row with its number, which tells a reader which state
 * it sees.
 */
export const MARK = 'mark';
const RANGE_ROWS = 20;
const SEPARATED_BYTES = 5000;

/** 32 bits that look random. */
function mixed(n) {
  let x = Math.imul(n ^ (n >>> 16) ^ 0x9e3779b9, 0x85ebca6b);
  x = Math.imul(x ^ (x >>> 13), 0xc2b2ae35);
  return (x ^ (x >>> 16)) >>> 0;
}

export const keyOf = (row) => `row:${String(row).padStart(8, '0')}`;

/** The first `rows` writes fill every row; from then on few rows get most writes, as in workload A. */
export function operation(n, rows) {
  if (n < rows) return { kind: 'put', row: n };
  const row = Math.floor(rows * (mixed(n) / 2 ** 32) ** 3);
  if (n % 5003 === 0) return { kind: 'deleteRange', row, end: Math.min(rows, row + RANGE_ROWS) };
  return { kind: n % 53 === 0 ? 'del' : 'put', row };
}

/** 1000 bytes, every tenth large enough for the value log: its number, and a filling that follows from it. */
export function valueOf(n) {
  const value = Buffer.alloc(n % 10 === 0 ? SEPARATED_BYTES : 1000, mixed(n) & 0xff);
  value.write(`${n} `, 'latin1');
  return value;
}

export function batchOf(n, rows) {
  const { kind, row, end } = operation(n, rows);
  const mark = { type: 'put', key: MARK, value: String(n) };
  const key = keyOf(row);
  if (kind === 'put') return [{ type: 'put', key, value: valueOf(n) }, mark];
  if (kind === 'del') return [{ type: 'del', key }, mark];
  return [{ type: 'deleteRange', start: key, end: keyOf(end) }, mark];
}

/** Per row the number of the write that made it; -1: it is not there. */
export function rowsAfter(last, rows) {
  const found = new Float64Array(rows).fill(-1);
  for (let n = 0; n <= last; n++) {
    const { kind, row, end } = operation(n, rows);
    if (kind === 'deleteRange') found.fill(-1, row, end);
    else found[row] = kind === 'put' ? n : -1;
  }
  return found;
}
