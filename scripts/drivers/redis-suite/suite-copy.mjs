/** A copy of Redis' test suite for redis-suite.mjs, with the edits that a list of names cannot express. */

import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The versions of Redis whose suite the driver can run, in the order of the columns of redis-suite-counts.tsv. */
export const VERSIONS = ['7.0', '7.4'];

/** The unit, what to find, its replacement, and the only version that needs the edit. A string is replaced once. */
const EDITS = [
  // These lines let scripts call DEBUG. They are outside of any test, so their error would end the group.
  ['unit/scripting', /^ {4}r debug set-disable-deny-scripts [01]$/gm, ''],
  // The first group needs no server of its own. The second needs a replica and keeps its tag.
  ['unit/pubsubshard', '"pubsubshard external:skip"', '"pubsubshard"'],
  // These lines tune Redis' lists in memory. The rest of each test holds for any list.
  ['unit/type/list', /r debug quicklist-packed-threshold \w+/g, 'set _ OK'],
  // The first two groups need no server of their own. The third reads AOF files and the replication stream, and keeps
  // its tag.
  ['unit/type/hash-field-expire', '"external:skip needs:debug"', '"needs:debug"', '7.4'],
  ['unit/type/hash-field-expire', '"external:skip needs:debug"', '"needs:debug"', '7.4'],
  // The gateway has no such setting, because it always checks a payload in full.
  ['unit/type/hash-field-expire', /r config set sanitize-dump-payload \w+/g, '', '7.4'],
  // A read does not delete expired fields here, so the events that the test awaits have to come from the background
  // task.
  ['unit/pubsub', 'r debug set-active-expire 0', '', '7.4'],
  // The first group of each needs no server of its own. The others load ACL files, and keep their tag.
  ['unit/acl', '"acl external:skip"', '"acl"', '7.4'],
  ['unit/acl-v2', '"acl external:skip"', '"acl"', '7.4'],
  // The gateway has no MIGRATE. The rest of the test holds without it.
  ['unit/acl-v2', /^.*DRYRUN command-test MIGRATE.*$/gm, '', '7.4'],
];

/** The edits of --quick. These data sets are written outside of any test, with three commands for each element. */
const QUICK_EDITS = [['unit/sort', /\b(1000|10000)(?= (lpush|sadd) )/g, '200']];

/** Returns the major and minor version of the Redis sources in a folder, or undefined if the folder has no suite. */
export function versionOf(suite) {
  const header = join(suite, 'src', 'version.h');
  if (!existsSync(join(suite, 'runtest')) || !existsSync(header)) return undefined;
  return /REDIS_VERSION "(\d+\.\d+)/.exec(readFileSync(header, 'latin1'))?.[1];
}

export function copySuite(suite, version, isQuick, copy) {
  for (const name of ['tests', 'runtest']) cpSync(join(suite, name), join(copy, name), { recursive: true });
  symlinkSync(join(suite, 'src'), join(copy, 'src'));
  for (const [unit, from, to, only = version] of isQuick ? [...EDITS, ...QUICK_EDITS] : EDITS) {
    if (only !== version) continue;
    const file = join(copy, 'tests', `${unit}.tcl`);
    const text = readFileSync(file, 'latin1');
    const edited = text.replace(from, to);
    if (edited === text) throw new Error(`${unit} has no ${from}: is this Redis ${version}?`);
    writeFileSync(file, edited, 'latin1');
  }
}
