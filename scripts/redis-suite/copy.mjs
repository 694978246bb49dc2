/** A copy of Redis' test suite for redis-suite.mjs, without two parts of unit/scripting that cannot be skipped by name. */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const EDITS = [
  // Most tests run twice under one name, with FCALL and with EVAL. There are no functions.
  ['foreach is_eval {0 1}', 'foreach is_eval {1}'],
  // This group lets scripts call DEBUG, and fails outside of any test where that is not possible.
  ['{"scripting needs:debug"}', '{"scripting needs:debug external:skip"}'],
];

export function copySuite(suite, copy) {
  for (const name of ['tests', 'runtest'])
    cpSync(join(suite, name), join(copy, name), { recursive: true });
  symlinkSync(join(suite, 'src'), join(copy, 'src'));
  const unit = join(copy, 'tests', 'unit', 'scripting.tcl');
  const edited = EDITS.reduce(
    (text, [from, to]) => text.replace(from, to),
    readFileSync(unit, 'utf8'),
  );
  writeFileSync(unit, edited);
}
