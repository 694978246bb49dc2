/**
 * The lint rules that need no types. The bans keep a database runnable from one seed: no hidden clock, randomness, disk
 * or thread outside the folders that own them. Every ban names its replacement.
 *
 * .oxlintrc.json has the rules that need types, and .dependency-cruiser.cjs those on imports. A rule here must depend
 * on one file only, because ESLint caches the result of each file.
 */

import tseslint from 'typescript-eslint';

const GLOBALS_BANNED = [
  ['Date', 'Take wall time from Env.clock.nowMs() (src/base/env.ts).'],
  ['performance', 'Take monotonic time from Env.clock.monotonicMs().'],
  ['setTimeout', 'Use Env.clock.setTimer().'],
  ['setInterval', 'Use Env.clock.setTimer() and set it again in the callback.'],
  ['setImmediate', 'Use Env.clock.nextTurn().'],
  ['clearTimeout', 'Call cancel() of the Timer that Env.clock.setTimer() returned.'],
  ['clearInterval', 'Call cancel() of the Timer that Env.clock.setTimer() returned.'],
  ['clearImmediate', 'Use Env.clock.nextTurn().'],
  ['crypto', 'Take randomness from Env.random, checksums from src/base/bytes/crc32.ts.'],
  ['process', 'Take what the process is from Env.host; only src/env, src/cli and bin see process.'],
  ['FinalizationRegistry', 'Close explicitly: release() or close() by the owner.'],
  ['WeakRef', 'Hold a reference and release it explicitly.'],
  ['fetch', 'The engine has no network; commands may fetch.'],
].map(([name, message]) => ({ name, message }));

const MODULES_BANNED = [
  ['fs', 'Use Env.fs.'],
  ['fs/promises', 'Use Env.fs.'],
  ['path', 'Use Env.fs.join().'],
  ['os', 'Use Env.host.'],
  ['net', 'Use the network of Env.'],
  ['timers', 'Use Env.clock.'],
  ['timers/promises', 'Use Env.clock.'],
  ['worker_threads', 'Hand a job (plain data) to Env.executor.run().'],
  ['child_process', 'Hand a job (plain data) to Env.executor.run().'],
  ['perf_hooks', 'Take monotonic time from Env.clock.monotonicMs().'],
  ['process', 'Take what the process is from Env.host.'],
  ['crypto', 'Take randomness from Env.random, checksums from src/base/bytes/crc32.ts.'],
].flatMap(([name, message]) => [
  { name: `node:${name}`, message },
  { name, message },
]);

const MATH_RANDOM = {
  object: 'Math',
  property: 'random',
  message: 'Take randomness from Env.random, or a seeded Prng (src/base/prng.ts).',
};

/** They differ between V8 versions: one seed would no longer give one history. */
const MATH_INEXACT = ['pow', 'log', 'log2', 'log10', 'log1p', 'exp', 'expm1', 'sin', 'cos'].map((property) => ({
  object: 'Math',
  property,
  message: `Math.${property} differs between V8 versions: use integer arithmetic, Math.clz32 or a table.`,
}));

const SYNTAX_BANNED = [
  {
    selector: 'TSEnumDeclaration',
    message: 'Use plain const numbers or a union of string literals.',
  },
  {
    selector: 'TSModuleDeclaration[kind!="global"]',
    message: 'Use a module: one file, one noun.',
  },
  {
    selector: 'ExportAllDeclaration',
    message: 'No barrel files: import the file that has the noun.',
  },
];

const STATE_BANNED = [
  {
    selector: ':matches(Program, Program > ExportNamedDeclaration) > VariableDeclaration[kind="let"]',
    message: 'No module-level mutable state: make it a field of the object that owns it.',
  },
  {
    selector:
      ':matches(Program, Program > ExportNamedDeclaration) > VariableDeclaration > VariableDeclarator > ' +
      'NewExpression[callee.name=/^(Map|Set|WeakMap|WeakSet)$/][arguments.length=0]',
    message: 'No module-level mutable state: make it a field of the object that owns it.',
  },
];

/**
 * A loop that sleeps is a retry if it catches errors and gives up on some, and a poll if it compares the time with a
 * deadline. A periodic background task does neither.
 */
const RETRY_LOOP_BANNED = {
  selector:
    ':matches(ForStatement, WhileStatement, DoWhileStatement)' +
    ':has(CatchClause:has(ThrowStatement, ReturnStatement), ' +
    'BinaryExpression[operator=/^[<>]=?$/][left.callee.property.name="monotonicMs"]) ' +
    'CallExpression[callee.property.name="sleep"]:matches([callee.object.name="clock"], [callee.object.property.name="clock"])',
  message:
    'Retry and poll with a Poller (src/base/time/poll.ts), and take growing delays from src/base/time/backoff.ts.',
};

/** This code runs in a web browser. */
const PAGES = ['src/cluster/pd/ui/**', 'src/cli/data-browser/page/**'];

const HTML_BANNED = [
  'MemberExpression[property.name=/^(inner|outer|insertAdjacent|write)(HTML|ln)?$/]',
  'JSXAttribute[name.name=/HTML$/]',
].map((selector) => ({
  selector,
  message:
    'Keys and names are text: use textContent, element() of src/cluster/pd/ui/element.ts, or the children of a JSX element.',
}));

const DEFAULT_EXPORT_BANNED = {
  selector: 'ExportDefaultDeclaration',
  message: 'Use a named export; only the class of a command is a default export.',
};

const SOURCE_SYNTAX_BANNED = [
  ...SYNTAX_BANNED,
  {
    selector: 'NewExpression:matches([callee.name="Worker"], [callee.property.name="Worker"])',
    message: 'Start a thread with startThread() (src/env/workers/start-thread.ts).',
  },
  {
    selector:
      ':matches(ExpressionStatement, AwaitExpression) > CallExpression:matches([callee.name=/(?<!In)Steps$/], [callee.property.name=/(?<!in|Txn)Steps$/])',
    message: 'Steps do nothing until they are run: use yield*, runOffThread or runBlocking.',
  },
];

export default tseslint.config(
  { ignores: ['dist/**', 'coverage/**', 'demo/**', 'node_modules/**', '.cache/**'] },
  {
    // The formatter wraps code at the same width, but it wraps no comment, cannot break a literal and adds no braces.
    files: ['**/*.{ts,tsx,js,mjs,cjs}'],
    rules: {
      curly: ['error', 'multi-line', 'consistent'],
      'max-len': [
        'error',
        {
          code: 120,
          ignoreStrings: true,
          ignoreTemplateLiterals: true,
          ignoreRegExpLiterals: true,
          ignoreUrls: true,
          ignorePattern: 'lint-disable-next-line|@ts-expect-error',
        },
      ],
    },
  },
  {
    files: ['**/*.{ts,tsx}'],
    extends: [...tseslint.configs.strict],
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      eqeqeq: 'error',
      'no-var': 'error',
      'prefer-const': 'error',
      'no-console': 'error',
      'no-param-reassign': 'off',
      'no-restricted-syntax': ['error', ...SYNTAX_BANNED],
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { argsIgnorePattern: '^_', varsIgnorePattern: '^_', caughtErrorsIgnorePattern: '^_' },
      ],
      '@typescript-eslint/no-extraneous-class': 'off',
      '@typescript-eslint/no-invalid-void-type': 'off',
      '@typescript-eslint/unified-signatures': 'off',
    },
  },
  {
    files: ['src/**/*.{ts,tsx}'],
    rules: {
      'max-lines-per-function': ['error', { max: 70, IIFEs: true }],
      'no-restricted-syntax': ['error', ...SOURCE_SYNTAX_BANNED],
    },
  },
  {
    files: ['src/**/*.ts'],
    ignores: ['src/commands/**'],
    rules: {
      'no-restricted-syntax': ['error', ...SOURCE_SYNTAX_BANNED, DEFAULT_EXPORT_BANNED, RETRY_LOOP_BANNED],
    },
  },
  {
    files: ['src/**/*.ts'],
    ignores: ['src/env/**', 'src/tools/sim/env/**', 'src/cli/**', 'src/commands/**', ...PAGES],
    rules: {
      'no-restricted-globals': ['error', ...GLOBALS_BANNED],
      'no-restricted-imports': ['error', { paths: MODULES_BANNED }],
      'no-restricted-properties': ['error', MATH_RANDOM],
      'no-restricted-syntax': [
        'error',
        ...SOURCE_SYNTAX_BANNED,
        ...STATE_BANNED,
        DEFAULT_EXPORT_BANNED,
        RETRY_LOOP_BANNED,
      ],
    },
  },
  {
    // Ciphers are pure functions. Their random bytes come from `secretBytes`, which the simulator can replace.
    files: ['src/base/crypto/**/*.ts', 'src/engine/encryption/encrypted-file.ts'],
    rules: {
      'no-restricted-imports': ['error', { paths: MODULES_BANNED.filter(({ name }) => name !== 'node:crypto') }],
    },
  },
  {
    // The simulator's workloads and checks pace themselves.
    files: ['src/tools/sim/**/*.ts'],
    ignores: ['src/tools/sim/env/**'],
    rules: {
      'no-restricted-syntax': ['error', ...SOURCE_SYNTAX_BANNED, ...STATE_BANNED, DEFAULT_EXPORT_BANNED],
    },
  },
  {
    files: PAGES.map((folder) => `${folder}/*.{ts,tsx}`),
    rules: {
      'no-restricted-syntax': ['error', ...SYNTAX_BANNED, DEFAULT_EXPORT_BANNED, ...HTML_BANNED],
    },
  },
  {
    files: ['src/engine/**/*.ts', 'src/base/**/*.ts', 'src/raft/**/*.ts', 'src/cluster/raftstore/**/*.ts'],
    rules: { 'no-restricted-properties': ['error', MATH_RANDOM, ...MATH_INEXACT] },
  },
  {
    // The one place that reads NOKV_INVARIANTS, once, at load.
    files: ['src/base/assert.ts'],
    rules: { 'no-restricted-globals': 'off' },
  },
  {
    files: ['test/**/*.ts', 'scripts/**/*.ts'],
    rules: {
      'no-console': 'off',
      'no-restricted-properties': [
        'error',
        { ...MATH_RANDOM, message: 'Tests run from fixed seeds: use Prng (src/base/prng.ts).' },
      ],
      '@typescript-eslint/no-non-null-assertion': 'off',
      '@typescript-eslint/no-empty-function': 'off',
    },
  },
  {
    files: ['**/*.{js,mjs,cjs}'],
    extends: [tseslint.configs.base],
    rules: { eqeqeq: 'error', 'no-var': 'error', 'prefer-const': 'error' },
  },
);
