/** A copy of Redis' test suite for redis-suite.mjs, with the edits that a list of names cannot express. docs/internals/redis-tests.md. */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The unit, what to find, and its replacement. A string is replaced once. */
const EDITS = [
  // These lines let scripts call DEBUG. They are outside of any test, so their error would end the group.
  ['unit/scripting', /^ {4}r debug set-disable-deny-scripts [01]$/gm, ''],
  // The first group needs no server of its own. The second needs a replica and keeps its tag.
  ['unit/pubsubshard', '"pubsubshard external:skip"', '"pubsubshard"'],
  // These lines tune Redis' lists in memory. The rest of each test holds for any list.
  ['unit/type/list', /r debug quicklist-packed-threshold \w+/g, 'set _ OK'],
];

export function copySuite(suite, copy) {
  for (const name of ['tests', 'runtest'])
    cpSync(join(suite, name), join(copy, name), { recursive: true });
  symlinkSync(join(suite, 'src'), join(copy, 'src'));
  for (const [unit, from, to] of EDITS) {
    const file = join(copy, 'tests', `${unit}.tcl`);
    const text = readFileSync(file, 'latin1');
    const edited = text.replace(from, to);
    if (edited === text) throw new Error(`${unit} has no ${from}: is this Redis 7.0.15?`);
    writeFileSync(file, edited, 'latin1');
  }
}
