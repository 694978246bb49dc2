/**
 * The accepted differences from the previous release. Each one breaks something that the user documentation of that
 * release shows, so users must gain from it. The list is emptied after each release.
 */

import type { Accepted } from './differences.js';

/** Returns the entries for flags that a command has lost. */
function lostFlags(step: string, flagsByCommand: Readonly<Record<string, readonly string[]>>): Accepted[] {
  return Object.entries(flagsByCommand).flatMap(([name, flags]) =>
    flags.map((flag) => ({ step, command: `nokv ${name} has lost --${flag}` })),
  );
}

export const ACCEPTED: readonly Accepted[] = [
  ...lostFlags('Use the names that the help shows', {
    'backup create': ['backups'],
    'backup follow': ['backups'],
    'backup list': ['backups'],
    'backup prune': ['backups'],
    'backup restore': ['backups', 'out'],
    'backup verify': ['backups'],
    'cluster logs': ['lines'],
    'config catalog': ['store-id'],
    'config explain': ['store-id'],
    largest: ['top'],
    pd: ['http-addr'],
    'regions replace-peer': ['with'],
    'regions transfer-leader': ['to'],
    top: ['count'],
  }),
  ...lostFlags('For a cluster, run `nokv regions verify`', {
    'migrate verify': [
      'cluster',
      'user',
      'password',
      'password-file',
      'secret',
      'secret-file',
      'tls-ca',
      'tls-cert',
      'tls-key',
    ],
  }),
  { step: 'For an archive, give `--max-lag none`', command: 'nokv backup verify --max-lag has lost its default, ""' },
  { step: '`migrate verify` takes only a workdir', command: 'nokv migrate verify requires --workdir' },
  {
    step: 'Pass `--appendfsync everysec`',
    command: 'nokv redis --appendfsync has lost its default, "everysec"',
  },
  {
    step: 'read the rows without a value with `prefix: [null]`',
    test: 'test/docs/embedded-guides.long.built.test.ts > docs/guides/indexes.md has examples that print what they say',
    file: 'docs/guides/indexes.md',
    from: "byCity.page({ lt: ['London'] })",
    to: 'byCity.page({ prefix: [null] })',
  },
  {
    step: 'The record is one more write in `stats()`',
    test: 'test/docs/api-examples.long.built.test.ts > docs/reference/api/nokv.md > has an example that prints what it says: 29',
    file: 'docs/reference/api/nokv.md',
    from: 'txns_active); // 1 0',
    to: 'txns_active); // 2 0',
  },
  {
    step: 'one more row in a backup',
    test: 'test/docs/tutorials.long.built.test.ts > docs/start/cluster.md works as written',
    file: 'docs/start/cluster.md',
    from: 'backup 1: 2 rows',
    to: 'backup 1: 3 rows',
  },
  {
    step: "A program that copies or empties a whole database must pass `keyEncoding: 'stored'`",
    test: 'test/examples/shop.long.built.test.ts > runs embedded, is migrated, runs again unchanged, and is restored into both shapes',
    file: 'test/examples/shop.long.built.test.ts',
    from: 'await db.clear();',
    to: "await db.clear({ keyEncoding: 'stored' });",
  },
  {
    step: 'a new collection needs only `--value-encoding`',
    test: 'test/docs/guides.long.built.test.ts > docs/guides/import-export.md has terminal sessions that print what they show',
    file: 'docs/guides/import-export.md',
    from: '--decimal comma --collection products',
    to: '--decimal comma --collection products --value-encoding json',
  },
];
