/** Puts one wrong read into a history: what the judge must find, to show that it would. */

import type { WrittenRow } from '../../../src/tools/sim/nodes/workdir.js';
import type { SavedTransaction } from './records.js';

/** The history with one read, in its second half, that misses a commit which was acknowledged before it began. */
export function plant(known: readonly SavedTransaction[], written: readonly WrittenRow[]): SavedTransaction[] {
  const before = valuesBefore(written);
  const byId = new Map(known.map((one) => [one.id, one]));
  const changed = [...known];
  for (let i = known.length >>> 1; i < known.length; i++) {
    const txn = known[i] as SavedTransaction;
    const at = txn.ops.findIndex((op) => {
      if (op.type !== 'read' || op.found === undefined) return false;
      const { writer, write } = op.found;
      const { ended = Infinity } = byId.get(writer) ?? {};
      return before.has(`${op.key} ${writer}.${write}`) && ended < txn.began;
    });
    const op = txn.ops[at];
    if (op?.type !== 'read' || op.found === undefined) continue;
    const older = before.get(`${op.key} ${op.found.writer}.${op.found.write}`);
    const [writer = 0, write = 0] = older?.split('.').map(Number) ?? [];
    const found = older === undefined ? undefined : { writer, write };
    changed[i] = { ...txn, ops: txn.ops.with(at, { ...op, found }) };
    return changed;
  }
  throw new Error('there is no read to change: make more transactions');
}

/** Maps each row and value to the value of the preceding version, or to undefined if there was none. */
function valuesBefore(written: readonly WrittenRow[]): ReadonlyMap<string, string | undefined> {
  const before = new Map<string, string | undefined>();
  const last = new Map<string, string>();
  for (const { key, value = '' } of [...written].sort((a, b) => a.version - b.version)) {
    const older = last.get(key);
    // Each replica has it.
    if (older === value) continue;
    before.set(`${key} ${value}`, older);
    last.set(key, value);
  }
  return before;
}
