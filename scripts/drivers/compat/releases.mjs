/**
 * The releases, and those of their tests that run against this build. The list holds the tests that use only the public API, apart from
 * a simulated machine. A file that several releases have runs from only one of them, unless the copies test different things.
 * Add each new release here.
 *
 *   tests         files that run with this build in place of the whole library
 *   clientTests   files that run with this build's client on a simulated cluster of the release
 *   programs      examples that must print what their README shows
 *   excused       the titles of tests that must fail, each with the reason why that breaks no promise
 *
 * These tests are left out:
 * - Those of the command line, the porting guides and the shop's move to a cluster start many processes, and api/ranges runs long random
 *   programs. The whole check may take only a minute of CPU time.
 * - The copies of api/collections and api/typed-db in 880dfc0 differ from the later ones only in the wording of three error messages.
 * - The suites of abstract-level and Keyv belong to those projects, and the long tier runs them on this build anyway.
 */
const EMPTY_KEY = 'It expects an error for the empty key, which programs for 880dfc0 may write.';
const NO_EXPIRY = 'It expects an error for `expiresAt: 0`, which programs for 70023639 may pass.';
const PRIVATE_CLASSES = 'It compares two classes that the package does not export.';

export const RELEASES = [
  {
    commit: 'a603e5d',
    tests: ['conformance/conformance'],
    excused: {
      'an empty key is refused': EMPTY_KEY,
      'writes nothing when one item is bad': EMPTY_KEY,
      '{"expiresAt":0} is refused': NO_EXPIRY,
    },
  },
  {
    commit: '880dfc0',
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
    commit: '70023639',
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
    commit: '435c568f',
    tests: [
      'api/atomic-operations',
      'api/encoded-calls',
      'conformance/conformance',
      'level/level',
      'package/examples.built',
    ],
    clientTests: ['conformance/shapes.long'],
    excused: {},
  },
];

/** Patterns for the full names of tests that would cost more CPU time than they add. */
export const SKIPPED = [
  // The same tests run on the simulated machine, and the examples use the real disk.
  '^on the real disk',
  // These shapes of the client's suite have no client, or only a subset of the paths of a cluster with several regions.
  '^an embedded database',
  '^a cluster with one region',
  // This random program examines the private prefixes of collections.
  'have prefixes that no key of another one begins with',
  // This example uses only the Redis protocol, which the long tier compares with Redis itself.
  'runs the BullMQ example',
];
