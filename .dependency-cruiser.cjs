/**
 * The import rules of `src`. A type import counts as an import, unless a rule says otherwise.
 * test/tidy.test.ts lists the subfolders that may import each other.
 */

/** The top-level folders, lowest first. A folder may import only from folders that come before it. */
const LAYERS = [
  'base', // bytes, errors, limits, and the Env interfaces
  'auth', // users, roles, logins and the audit log
  'log', // framing of record logs
  'encoding', // key and value encodings
  'requests', // the types and checks of what callers pass in, for the embedded database and the client
  'engine', // the LSM engine
  'paging', // the cursors of `page`, for the embedded database and the client
  'locks', // locks and leader election, for the embedded database and the client
  'lists', // `find`, `live` and filtered counts, for the embedded database and the client
  'indexes', // defined collections and their indexes, for the embedded database and the client
  'views', // the calls with encodings, for the embedded database and the client
  'env', // Env on the real machine
  'metrics', // the HTTP endpoint, Prometheus text, the profiler
  'backup', // backup targets and formats, the change log and restore
  'members', // one embedded database that several processes share
  'api', // `open`, its handles and the public types
  'index.ts', // what `import 'nokv'` exports
  'raft', // consensus and the Raft log
  'rpc', // messages, codecs, connections
  'raftstore', // regions and their replicas on one store
  'config', // the topology file, secrets and certificates
  'client', // the cluster client and cluster administration
  'pd', // the placement driver
  'redis', // the Redis gateway and its backends
  'cluster-backup', // backup and restore of clusters, undo
  'node', // composition of a store node, a PD node and a Redis node
  'transfer', // the rows of the data commands, import, export and salvage
  'diagnose', // surveys, the doctor's checks, explanations, inspection of workdirs
  'playground', // a cluster on one machine
  'migrate', // from an embedded database to a cluster
  'level', // the abstract-level adapter
  'keyv', // the Keyv adapter
  'bench', // benchmarks
  'sim', // the deterministic simulator
  'cli', // presentation of the command line
  'ui', // the data browser of `nokv ui`: its server and its page
  'commands', // one file per command
];

/** Packages that the build puts into the published files. */
const BUNDLED =
  '^node_modules/(@aws-sdk/client-s3|@codemirror/[^/]+|@exodus/bytes|@lezer/highlight|@oclif/[^/]+|@peculiar/x509|abstract-level|' +
  'chalk|cli-table3|csv-parse|diff|jsonc-parser|msgpackr|ora|preact|reflect-metadata|smol-toml|valibot)/';
/** The Redis gateway without its backends. */
const GATEWAY = 'redis/(?!backend/)';

const rule = (name, comment, from, to) => ({ name, comment, severity: 'error', from, to });
const anyOf = (paths) => `^src/(${paths.join('|')})`;
const pathOf = (layer) => (layer.endsWith('.ts') ? `${layer.replace('.', '\\.')}$` : `${layer}/`);

/** Files below `path` import only from each other and from `allowed`. `filter` narrows the imports that count. */
const only = (path, allowed, comment, filter = {}) =>
  rule(
    `imports-of-${path.replace(/\W+/g, '-').replace(/-$/, '')}`,
    comment,
    { path: anyOf([path]) },
    { path: '^src/', pathNot: anyOf([path, ...allowed]), ...filter },
  );

const layerRules = [
  ...LAYERS.map((layer, i) =>
    only(pathOf(layer), LAYERS.slice(0, i).map(pathOf), 'A folder imports only lower layers.'),
  ),
  rule(
    'every-folder-is-a-layer',
    'Add a new top-level folder to LAYERS.',
    { path: '^src/', pathNot: anyOf(LAYERS.map(pathOf)) },
    {},
  ),
];

/** These parts see less than their layer allows. */
const isolationRules = [
  only('encoding/', ['base/'], 'Encodings serve the embedded database and the client alike.'),
  only('requests/', ['base/'], 'Requests serve the embedded database and the client alike.'),
  only('engine/', ['base/', 'log/', 'requests/'], 'The engine gets clock, disk and workers through Env.'),
  only('env/(?!workers/worker-entry)', ['base/', 'env/'], 'Only the worker entry runs engine jobs.'),
  only(
    'locks/',
    ['base/', 'requests/', 'engine/txn/attempts\\.ts$'],
    'Locks reach a database or a cluster only through LockHost.',
  ),
  only(
    'lists/',
    [...['base/', 'encoding/', 'requests/', 'paging/'], ...['locks/local-events\\.ts$', 'engine/key-range\\.ts$']],
    'Lists reach a database or a cluster only through RowSource and LiveHost.',
  ),
  only(
    'indexes/(?!embedded/)',
    [
      ...['base/', 'encoding/', 'requests/', 'paging/', 'lists/'],
      'engine/(requests|key-range|shown-key|txn/attempts|txn/modify[a-z-]*)\\.ts$',
    ],
    'Indexes reach a database or a cluster only through IndexHost. Only indexes/embedded knows the write queue.',
  ),
  only(
    'views/',
    [
      'base/',
      'encoding/',
      'requests/',
      'paging/',
      'locks/',
      'lists/',
      'indexes/(?!embedded/)',
      'engine/(requests|key-range|txn/attempts|txn/modify[a-z-]*)\\.ts$',
    ],
    'A view reaches a database or a cluster only through the interfaces of views/backend.ts.',
  ),
  rule(
    'shared-layers-encode-no-keys',
    'These layers take only the types of read options from the requests of the engine. The shared checks are in src/requests.',
    { path: anyOf(['paging/', 'views/', 'indexes/(?!embedded/|write/)']) },
    { path: '^src/engine/requests\\.ts$', dependencyTypesNot: ['type-only'] },
  ),
  rule(
    'index-shapes-are-apart',
    'The embedded and the cluster parts of indexes do not import each other.',
    { path: '^src/indexes/(embedded|cluster)/' },
    { path: '^src/indexes/(embedded|cluster)/', pathNot: '^src/indexes/$1/' },
  ),
  only('raft/core/', ['base/'], 'The Raft core has no engine, disk or network.'),
  only('raft/log/', ['base/', 'log/', 'raft/'], 'The Raft log does not use the engine.'),
  only('rpc/', ['base/', 'auth/', 'raft/core/'], 'The RPC layer reaches a store only through StoreService.'),
  only(
    'raftstore/',
    ['base/', 'auth/', 'log/', 'requests/', 'engine/', 'raft/', 'rpc/'],
    'A store gets sockets and clocks through interfaces.',
  ),
  only(
    'raftstore/region/',
    ['base/', 'log/', 'raft/core/', 'engine/(batch|entry)\\.ts$'],
    'Region metadata and entry formats are pure values.',
  ),
  only(
    'client/(?!admin/)',
    [
      ...['base/', 'auth/', 'env/', 'encoding/', 'locks/', 'rpc/', 'raft/core/', 'config/'],
      'engine/(requests|options|key|key-range|shown-key|txn/(attempts|guard-rows|modify[a-z-]*|wait-lines))\\.ts$',
      ...['requests/', 'paging/', 'lists/', 'indexes/', 'views/'],
      'api/(database|defined|overloads|view-types)\\.ts$',
    ],
    'The client shares only the checks of input and the common interface with the embedded database.',
  ),
  only(
    'client/admin/',
    [...['base/', 'auth/', 'env/', 'rpc/', 'config/', 'client/'], 'engine/(digest/|(options|key)\\.ts$)'],
    'Administration reaches stores only through RPCs.',
  ),
  only(
    'pd/',
    ['base/', 'auth/', 'engine/', 'raft/', 'rpc/', 'raftstore/'],
    'PD runs on the region of a store, and gets sockets through the RPC layer.',
  ),
  only(
    GATEWAY,
    ['base/', 'auth/', 'metrics/latency-histogram\\.ts$'],
    'The gateway gets storage, sockets and clock as Backend, Connection and Env.',
  ),
  only(
    'cli/',
    [
      'base/',
      'env/(platform/(holder-name|processes|shells)|stop-file|node-keys)\\.ts$',
      // Decoding uses nothing of the machine. It is in `env` because `base` imports no package.
      'env/input-text\\.ts$',
      // A command loads this file only if it was given a key.
      'config/key-file\\.ts$',
      // A command loads this file only after it has met corruption.
      'diagnose/inspect/corruption-advice\\.ts$',
      'metrics/stats-fields\\.ts$',
      'diagnose/checks/diagnosis\\.ts$',
      'raftstore/scrub/sweep-limits\\.ts$',
      'transfer/import-format\\.ts$',
    ],
    'Every command loads the presentation layer, which needs only plain data and the rules of its process. A type loads no code.',
    { dependencyTypesNot: ['type-only'] },
  ),
  only('ui/shared/', [], 'The page and its server both use these files.'),
  only(
    'ui/page/',
    ['ui/shared/', 'pd/ui/format\\.ts$'],
    'The page runs in a web browser, and reaches its server only through HTTP.',
  ),
  rule(
    'raft-core-sees-no-env',
    'The Raft core takes only Random from Env: it has no clock and no disk.',
    { path: '^src/raft/core/', pathNot: '^src/raft/core/(config|raft)\\.ts$' },
    { path: '^src/base/env\\.ts$' },
  ),
  rule(
    'raft-core-avoids-its-index',
    'The index of the Raft core is for its users. Its own files import each other directly.',
    { path: '^src/raft/core/' },
    { path: '^src/raft/core/index\\.ts$' },
  ),
  rule(
    'commands-are-thin',
    'A command calls a node, a tool or the public API, and not the environment.',
    { path: '^src/commands/' },
    { path: '^src/env/', pathNot: '^src/env/input-text\\.ts$' },
  ),
];

/** The folders on the path of a call, lowest first. The files directly in `client` compose them. */
const clientRules = [
  rule(
    'client-routing-is-lowest',
    'Routing sends single requests, and knows nothing of the writes and transactions that they belong to.',
    { path: '^src/client/routing/' },
    { path: '^src/client/', pathNot: '^src/client/routing/' },
  ),
  rule(
    'client-write-imports-routing',
    'The path of a write builds on routing. Transactions build on it.',
    { path: '^src/client/write/' },
    { path: '^src/client/', pathNot: '^src/client/(routing|write)/' },
  ),
];

const engineRules = [
  rule(
    'sst-knows-no-manifest',
    'A table knows nothing of the manifest, the log or the memtable. It reads value pointers to add up the bytes that they refer to.',
    { path: '^src/engine/sst/' },
    {
      path: '^src/engine/(manifest|wal|memtable|compaction|vlog)/',
      pathNot: '^src/engine/vlog/(format|value-pointer)\\.ts$',
    },
  ),
  rule(
    'wal-knows-no-memtable',
    'The write-ahead log does not know its writers.',
    { path: '^src/engine/wal/' },
    { path: '^src/engine/(memtable|sst|manifest|compaction|vlog)/' },
  ),
  rule(
    'pickers-are-pure',
    'Pickers and drop rules decide, and jobs act. They see no reader, writer, job or Env.',
    { path: '^src/engine/.*(picker|score|drop-rules)\\.ts$' },
    { path: '(writer|reader|builder|job|executor|db)\\.ts$|^src/base/env\\.ts$' },
  ),
  rule(
    'parts-know-no-db',
    'db.ts composes the parts of the engine. Only region/cluster-db.ts builds on it.',
    { path: '^src/engine/[^/]+/', pathNot: '^src/engine/region/cluster-db\\.ts$' },
    { path: '^src/engine/db\\.ts$' },
  ),
  rule(
    'parts-know-no-coordinator',
    'Tables, logs, caches and the like do not call the code that coordinates them.',
    { path: '^src/engine/(?!(background|recovery|write|region|shared)/)[^/]+/' },
    { path: '^src/engine/(background/background|recovery/recovery|write/write-queue)\\.ts$' },
  ),
];

const packageRules = [
  rule('unresolvable', 'The file or package does not exist.', {}, { couldNotResolve: true }),
  rule(
    'only-bundled-packages',
    'Published code imports Node, optionalDependencies and the bundled packages. The benchmark loads its rivals lazily.',
    { path: '^src/', pathNot: '^src/bench/' },
    { dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'], pathNot: BUNDLED },
  ),
  rule(
    'core-without-packages',
    'The core imports no package. Native code comes in through Env.',
    { path: anyOf(['base/', 'auth/', 'requests/', 'engine/', 'raft/', 'raftstore/', GATEWAY]) },
    { dependencyTypes: ['npm', 'npm-optional', 'npm-dev', 'npm-peer', 'npm-no-pkg'] },
  ),
  rule(
    'library-without-terminal',
    'oclif, chalk, ora and cli-table3 belong to the command line.',
    { path: '^src/', pathNot: '^src/(cli|commands)/' },
    { path: 'node_modules/(@oclif|chalk|ora|cli-table3)/' },
  ),
];

/** @type {import('dependency-cruiser').IConfiguration} */
module.exports = {
  forbidden: [
    rule('no-cycle', 'Move what two files share into a third.', {}, { circular: true }),
    ...layerRules,
    ...isolationRules,
    ...clientRules,
    ...engineRules,
    ...packageRules,
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    combinedDependencies: false,
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
      mainFields: ['module', 'main', 'types'],
    },
  },
};
