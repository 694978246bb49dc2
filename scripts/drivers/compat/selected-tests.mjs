/**
 * The tests of each release that run against this build. The list holds the tests that use only the public API, apart
 * from a simulated machine. The short depth runs only the latest release, so its list covers the whole library. A file
 * that several earlier releases have runs from only one of them, unless the copies test different things.
 * Every release from 0.3 on needs an entry.
 *
 *   tests         files that run with this build in place of the whole library
 *   clientTests   files that run with this build's client on a simulated cluster of the release
 *   programs      examples that must print what their README shows
 *   excused       the titles of tests that must fail, each with the reason why that breaks no promise
 *                 (`excusedClientTests` for those of `clientTests`)
 *
 * These tests are left out:
 * - Those of the command line, the porting guides and the shop's move to a cluster start many processes, and api/ranges
 *   runs long random programs. With --short, the whole check may take only two minutes of CPU time.
 * - The copies of api/collections and api/typed-db in 0.4 differ from the later ones only in the wording of three error
 *   messages.
 * - The suites of abstract-level and Keyv belong to those projects, and the long tier runs them on this build anyway.
 */
const EMPTY_KEY = 'It expects an error for the empty key, which programs for 0.4 may write.';
const NO_EXPIRY = 'It expects an error for `expiresAt: 0`, which programs for 0.5.0 may pass.';
const PRIVATE_CLASSES = 'It compares two classes that the package does not export.';
const PATCHED_CLASS = 'It plants a bug in a class that the package does not export.';
const DEFINED_IN_PLAIN =
  'It expects an error for a defined collection in `db.transaction` and `db.batch`, which now reach it.';
const JSON_DATE = 'It expects an error for a date in a lookup under `json`, which finds the stored text of that date.';
const HOT_KEY =
  'It expects the writes of a hot key to be refused or to end within twice `timeoutMs`. Programs for 0.6.0 need them to wait.';
const BESIDE_BURST =
  'It provokes a refusal with one call beside a burst. Such a call is now served, as the gets of bursts.ts must be.';

export const SELECTED_TESTS = [
  {
    version: '0.3',
    tests: ['conformance/conformance'],
    excused: {
      'an empty key is refused': EMPTY_KEY,
      'writes nothing when one item is bad': EMPTY_KEY,
      '{"expiresAt":0} is refused': NO_EXPIRY,
    },
  },
  {
    version: '0.4',
    tests: [
      'api/encoded-calls',
      'api/typed-watch',
      'engine/reused-rows',
      'keyv/keyv',
      'level/level',
      'package/examples.built',
    ],
    excused: {},
  },
  {
    version: '0.5.0',
    tests: [
      'api/atomic-operations',
      'api/collections',
      'api/typed-db',
      'keyv/keyv',
      'package/examples.built',
      'examples/frameworks.long.built',
    ],
    clientTests: ['conformance/shapes.long'],
    programs: ['examples/shop/main.mjs'],
    excused: { 'has every call that a database of bytes has': PRIVATE_CLASSES },
  },
  {
    version: '0.6.0',
    tests: ['package/examples.built'],
    clientTests: ['conformance/shapes.long'],
    excused: {},
  },
  {
    version: '0.7.0',
    tests: [
      'api/atomic-operations',
      'api/encoded-calls',
      'conformance/conformance',
      'docs/guides.built',
      'indexes/conformance',
      'level/level',
      'package/examples.built',
    ],
    clientTests: ['conformance/shapes.long', 'client/pipelined-writes', 'client/overload.long'],
    programs: ['examples/shop/main.mjs'],
    excused: {
      'would let two claims win under snapshot isolation': PATCHED_CLASS,
      'runs transactions across defined and plain collections': DEFINED_IN_PLAIN,
      'finds rows by a unique index, and pages through a compound one': JSON_DATE,
    },
    excusedClientTests: {
      'keep their goodput and order, and refuse the excess at once: { keys: 1, factor: 2, clients: 1, writeMs: 0.5, bytesMax: undefined }':
        HOT_KEY,
      'keep their goodput and order, and refuse the excess at once: { keys: 1, factor: 10, clients: 4, writeMs: 10, bytesMax: 400000 }':
        HOT_KEY,
      'let the event loop run while a program repeats a refused put without a pause': BESIDE_BURST,
      'let the event loop run while a program repeats a refused get without a pause': BESIDE_BURST,
    },
  },
  {
    version: '0.8.0',
    tests: [
      'api/atomic-operations',
      'api/encoded-calls',
      'api/typed-watch',
      'conformance/conformance',
      'docs/embedded-guides.long.built',
      'indexes/schema.long',
      'indexes/schema-modify',
      'indexes/kinds-conformance.long',
      'indexes/ranges.long',
      'indexes/transactions.long',
      'indexes/mixed-batches.long',
      'keyv/keyv',
      'level/level',
      'package/examples.long.built',
    ],
    clientTests: ['conformance/shapes.long', 'client/pipelined-writes.long', 'client/bursts.long'],
    programs: ['examples/shop/main.mjs'],
    excused: {},
  },
  {
    version: '0.9.0',
    tests: [
      'api/atomic-operations',
      'api/encoded-calls',
      'api/modify-order',
      'api/typed-watch',
      'conformance/conformance',
      'docs/embedded-guides.long.built',
      'indexes/schema.long',
      'indexes/schema-modify',
      'indexes/schema-modify-property',
      'indexes/kinds-conformance.long',
      'indexes/ranges.long',
      'indexes/transactions.long',
      'indexes/mixed-batches.long',
      'keyv/keyv',
      'level/level',
      'package/examples.long.built',
    ],
    clientTests: ['conformance/shapes.long', 'client/pipelined-writes.long', 'client/bursts.long'],
    programs: ['examples/shop/main.mjs'],
    excused: {},
  },
];

/** Patterns for the full names of tests that would cost more CPU time than they add. */
export const SKIPPED = [
  // The same tests run on the simulated machine, and the examples use the real disk.
  '^on the real disk',
  // The suite of indexes runs with this build's engine, with which a released store cannot start. The upgrade test
  // covers that form.
  '^on a cluster ',
  '^a cluster divides the work',
  '^names the field whose entries make a batch',
  '^fails the waiting batches together in an outage',
  // These shapes of the client's suite have no client, or only a subset of the paths of a cluster with several regions.
  '^an embedded database',
  '^a member of a shared database',
  '^a cluster with one region',
  // This random program examines the private prefixes of collections.
  'have prefixes that no key of another one begins with',
  // This example uses only the Redis protocol, which the long tier compares with Redis itself.
  'runs the BullMQ example',
];
