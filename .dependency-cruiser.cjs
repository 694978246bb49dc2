/** The import rules of `src`. A type import counts as an import, unless a rule says otherwise. */

/**
 * The folders, lowest first. A folder may import only from those that come before it. A subfolder that is not listed
 * counts as a part of its parent.
 */
const LAYERS = [
  'base', // bytes, errors, limits, and the Env interfaces
  'base/record-log', // framing of record logs
  'base/arguments', // the types and checks of what callers pass in, for the embedded database and the client
  'base/auth', // users, roles, logins and the audit log
  'engine', // the LSM engine
  'env', // Env on the real machine
  'env/metrics', // the HTTP endpoint, Prometheus text, the profiler
  'backup', // backup targets and formats, the change log and restore
  'raft', // consensus and the Raft log
  'cluster/rpc', // messages, codecs, connections
  'cluster/raftstore', // regions and their replicas on one store
  'cluster/pd', // the placement driver
  'cluster/config', // the topology file, secrets and certificates
  'library/encoding', // key and value encodings
  'library/locks', // locks and leader election
  'library/queries', // `page`, `find`, `live` and filtered counts
  'library/indexes', // defined collections and their indexes
  'library/handles', // the calls with encodings
  'library/types', // the public types that both shapes share
  'library/multi-process', // one embedded database that several processes share
  'library/embedded', // `open` and its handles
  'library/client', // `connect` and cluster administration
  'library/level', // the abstract-level adapter
  'library/keyv', // the Keyv adapter
  'index.ts', // what `import 'nokv'` exports
  'redis', // the Redis gateway and its backends
  'server/clients', // the client connections of a node
  'server/access', // the permission checks of a node
  'server/redis', // the process of `nokv redis`
  'server/store', // the process of `nokv serve`
  'server/pd', // the process of `nokv pd`
  'tools/json-lines', // reading and writing JSON Lines
  'tools/csv', // reading and writing CSV
  'tools/row-store', // the stored rows of either shape, for the data commands
  'tools/decoded-rows', // those rows as the application sees them
  'tools/filter', // conditions on rows
  'tools/merge', // changes of single fields
  'tools/import',
  'tools/export',
  'tools/sst', // building and ingesting tables
  'tools/redis-import', // RDB files, AOF files and live Redis servers
  'tools/cluster-backup', // backup and restore of clusters
  'tools/undo',
  'tools/diagnose', // surveys, the doctor's checks, explanations, inspection of workdirs
  'tools/repair', // collections after a repair or a recovery
  'tools/local-cluster', // a cluster on one machine
  'tools/migrate', // from an embedded database to a cluster
  'tools/bench',
  'tools/sim', // the deterministic simulator
  'cli', // presentation of the command line
  'cli/data-browser', // the server and the page of `nokv ui`
  'commands', // one file per command
];

/** The subfolders of `engine` and the files directly in it, lowest first. The same rule holds for them. */
const ENGINE_LAYERS = [
  // The data model
  ...['key.ts', 'shown-key.ts', 'receipt-keys.ts', 'entry.ts', 'value-pointer.ts'],
  ...['encoded-ranges.ts', 'range-tombstones.ts', 'batch.ts', 'options.ts'],
  // Building blocks
  'files', // the names, listing and removal of the files of a workdir
  'compression', // LZ4
  'digest', // order-independent digests of rows
  'hot', // tracking of hot keys
  'iterators', // the cursor interface, merging, and the memory of keys and values
  'async', // file reads that do not block the thread
  'cache', // the block cache and the row cache
  // Storage formats
  'wal', // the write-ahead log
  'vlog', // the value log
  'sst', // sorted tables, their filters and the table cache
  'corruption', // findings, and reading past corrupt blocks
  'memtable',
  'manifest', // versions and version edits
  'encryption', // encrypted files and key files; this code is loaded only with a key
  'unlock-workdir.ts',
  'shared', // the memory and messages that the writer thread shares with reader threads
  // The tree and its reads
  'tree', // the levels with their open tables, and cursors over them
  'read-state', // the memtables and tree version that a read pins, point lookups and snapshots
  ...['requests.ts', 'key-range.ts'], // the options of reads, which may name a snapshot
  'read', // scans, iterators and asynchronous reads
  'estimate', // the sizes of key ranges
  // An open workdir
  'concurrency', // read sets, write sets, reservations, wait queues and retries
  'changes', // the change history that watchers resume from
  'replay', // replaying WAL segments into memtables
  'core', // the resources of an open database
  'recovery', // opening a workdir
  'store-rows', // the locks, commit records and lost ranges in the workdir of a cluster store
  // Writes and background work
  'write', // group commit
  'txn', // optimistic transactions
  'compaction', // pickers, drop rules, and the flush and compaction jobs
  'background', // the scheduling of those jobs
  'external', // ingest and export of tables
  'threads', // reads from other threads
  // The database
  'parts.ts',
  'watch', // watchers
  ...['stats.ts', 'atomic-writes.ts', 'rewrite-files.ts', 'read-only-side.ts', 'write-side.ts', 'db.ts'],
  'scratch-db.ts', // a database that does not flush when it closes
  // What builds on the database
  'copy', // the files of backups
  'scrub', // verification of live files
  'inspect', // reports on a workdir, and salvage
  'region', // the database as a cluster store uses it
  'jobs.ts', // the dispatch of jobs in a worker thread
];

/**
 * The files of the engine that other folders may import, by subfolder. Every other file is private. Before you add a
 * name, check whether the code that needs it belongs in the engine.
 */
const ENGINE_EXPORTS = {
  '.': `batch db encoded-ranges entry jobs key key-range options parts receipt-keys requests scratch-db
      shown-key stats unlock-workdir`,
  async: 'async-read disk-reads read-gate',
  changes: 'place',
  compaction: 'gc-picker merge-progress',
  concurrency: 'attempts wait-lines',
  copy: 'directory-calls sync-logs',
  core: 'backup-log-stats nothing-written',
  corruption: 'bad-sectors findings',
  digest: 'backup-digest content-digest family-totals row-digest',
  encryption: 'key-files single-files',
  estimate: 'range-estimate',
  external: 'built-table export-tables ingest plain-table table-writer',
  files: `cut-off-restore durable-directory file-names free-bytes key-file-names memory-file mode-file
      settled-path unique-identity workdir-access workdir-files`,
  inspect: 'check-workdir open-inspection salvage',
  iterators: 'entry-cursor',
  manifest: 'manifest-reader version version-edit',
  read: 'async-steps db-iterator empty-key entry-scan key-walk row scan',
  'read-state': 'snapshot',
  recovery: 'recovery',
  region: 'cluster-db',
  sst: 'table-meta table-reader',
  'store-rows': 'transaction-rows',
  txn: 'transaction',
  watch: 'hub log-reader',
  write: 'disk-room reserve',
};

/** Further files of the engine, each for only the folders that its key matches. */
const ENGINE_EXPORTS_FOR = {
  backup: {
    '.': 'value-pointer',
    changes: 'index-file',
    copy: 'file-copy memtable-table pinned-state value-check',
    manifest: 'manifest-log',
    wal: 'format',
    watch: 'change-of ingest-reader range-index resume',
  },
  cluster: {
    estimate: 'range-sizes',
    external: 'export-history',
    read: 'changes-since digest-walk newer-entries',
    region: 'lost-ranges online-compaction region-export salvager',
    scrub: 'file-scrub',
  },
  'library|index\\.ts': {
    '.': 'atomic-writes',
    changes: 'consumer',
    concurrency: 'guard-rows modify modify-in-transaction recent-writes reservation write-set',
    core: 'core member-link recovery-report remote-writer',
    external: 'ingest-job ingest-sources remove-tables rewrite-table system-rows',
    files: 'lost-file',
    inspect: 'salvage-sources',
    iterators: 'key-memory lookup-result',
    memtable: 'memtable',
    read: 'open-visible read-limits scan-iterators visit-rows',
    'read-state': 'read-view',
    recovery: 'read-only-core',
    shared: 'messages',
    threads: 'reader',
    txn: 'oracle run versions',
    watch: 'open-watches watch watcher',
    write: `earlier-writes pending-entries resolve-batch unqueued-writes write-group write-queue
      write-queue-host`,
  },
  redis: {
    read: 'entry-reader',
  },
  'server|tools|cli|commands': {
    '.': 'rewrite-files',
    copy: 'table-in-memory',
    files: 'read-only-fs',
    inspect: `collection-sizes key-history large-value lost-range-findings manifest-report space-report stored-entry
      table-report value-log-report wal-report workdir-stats`,
    iterators: 'value-memory',
    sst: 'size-samples',
    'store-rows': 'lost-ranges-row stored-locks',
    write: 'own-versions',
  },
};

/** The parts of `cluster/raftstore`, lowest first. */
const RAFTSTORE_LAYERS = [
  // The stored state of a store, and what it measures
  ...['responses.ts', 'row-index.ts', 'row-name.ts', 'system-rows.ts'],
  'region', // region metadata and the payload of Raft entries
  ...['stored-region.ts', 'region-checks.ts'],
  'cluster', // the identity of the store, the cluster record and the addresses of other stores
  'status', // alarms, sizes and traffic
  'time', // timestamps and clocks
  'fitness', // disk space, lost rows and other limits of what a replica can serve
  'scrub',
  // The requests of one replica
  'mvcc', // a region's rows and locks as its leader sees them, and the evaluation of writes
  'txn', // the steps of Percolator
  'ingest',
  'execute', // commands that run at the leader
  'write', // the write queue of a leader
  'read', // the read queue of a leader
  'changefeed',
  ...['peer-requests.ts', 'peer-maintenance.ts', 'peer.ts'],
  // The replicas of a store
  ...['regions.ts', 'applier.ts', 'clock-exchange.ts', 'rounds.ts'],
  'lifecycle', // creating, hibernating and destroying replicas, and the upkeep of their log
  'inspect', // status reports, digests and estimates
  'log-backup', // the requests of a backup follower
  'snapshot', // Raft snapshots
  'admin', // splits, merges, configuration changes and leader transfers
  'repair',
  'recovery', // from a lost majority
  // The store
  ...['raft-loop.ts', 'request-checks.ts', 'request-router.ts', 'store-components.ts', 'peer-messages.ts'],
  ...['store.ts', 'open-store.ts'],
];

/** The parts of `redis`, lowest first. */
const REDIS_LAYERS = [
  // The wire protocol, the stored rows, and the interface of the backends
  ...['oversized.ts', 'postponed.ts', 'partly-done.ts', 'time-slice.ts', 'long-timer.ts', 'relay.ts'],
  'protocol', // RESP
  'rows', // the keys and formats of the stored rows
  ...['script.ts', 'remote-run.ts', 'backend.ts', 'scan-cursors.ts'],
  // Data
  'arguments', // parsing the arguments of commands
  'keyspace', // numbered databases of typed keys
  'types', // lists, hashes, sets, sorted sets and streams
  'rdb', // the RDB format
  'large-reads', // reads that continue in steps
  // Running a command
  ...['command.ts', 'command-table.ts', 'key-positions.ts', 'key-access.ts', 'run-single.ts'],
  'client', // the memory, output, transaction and pause of clients
  'acl',
  'stats',
  'waiters', // the queues of blocked clients
  'push', // Pub/Sub, keyspace events and MONITOR
  'tracking', // client-side caching
  'remote', // the gateway's end of commands that run at a region's leader
  'closure-runner.ts',
  // The server
  'blocking', // serving blocked clients
  'config', // CONFIG GET and CONFIG SET
  'group', // the gateways of one cluster
  'cache', // maxmemory and eviction
  'client.ts',
  'commands',
  'scripting', // Lua scripts and functions
  'session', // one connection
  'all-commands.ts',
  'backend', // the embedded and the cluster backend
  'expiry', // the background removal of expired fields and deleted collections
  'gateway.ts',
];

/** Packages that the build puts into the published files. */
const BUNDLED =
  '^node_modules/(@aws-sdk/client-s3|@codemirror/[^/]+|@exodus/bytes|@lezer/highlight|@oclif/[^/]+|@peculiar/x509|abstract-level|' +
  'chalk|cli-table3|csv-parse|diff|jsonc-parser|msgpackr|ora|preact|reflect-metadata|smol-toml|valibot)/';
/** The Redis gateway without its backends. */
const GATEWAY = 'redis/(?!backend/)';

const rule = (name, comment, from, to) => ({ name, comment, severity: 'error', from, to });
const anyOf = (paths) => `^src/(${paths.join('|')})`;

/** Returns the pattern of a layer's files, without its subfolders that are layers of their own. */
function pathOf(layer) {
  if (layer.endsWith('.ts')) return `${layer.replace('.', '\\.')}$`;
  const inner = LAYERS.filter((other) => other.startsWith(`${layer}/`)).map((other) => other.slice(layer.length + 1));
  return inner.length === 0 ? `${layer}/` : `${layer}/(?!${inner.map((name) => `${name}/`).join('|')})`;
}
const [BASE, ENV] = ['base', 'env'].map(pathOf);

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
    'Add a new folder to LAYERS.',
    { path: '^src/', pathNot: anyOf(LAYERS.map(pathOf)) },
    {},
  ),
];

/** Returns the rules for the subfolders and files of `parent`. Each may import only from those that come before it. */
function orderRules(parent, layers) {
  const paths = layers.map((layer) => pathOf(`${parent}/${layer}`));
  const inside = anyOf([`${parent}/`]);
  return [
    ...paths.map((path, i) =>
      rule(
        `order-of-${parent}/${layers[i]}`,
        `A part of ${parent} imports only the parts before it.`,
        { path: anyOf([path]) },
        { path: inside, pathNot: anyOf(paths.slice(0, i + 1)) },
      ),
    ),
    rule(
      `parts-of-${parent}`,
      `Give the new folder or file a place in the order of ${parent}.`,
      { path: inside, pathNot: anyOf(paths) },
      {},
    ),
  ];
}

/** These parts see less than their layer allows. */
const isolationRules = [
  only('library/encoding/', [BASE], 'Encodings serve the embedded database and the client alike.'),
  only('base/arguments/', [BASE], 'Requests serve the embedded database and the client alike.'),
  only(
    'engine/',
    [BASE, 'base/record-log/', 'base/arguments/'],
    'The engine gets clock, disk and workers through Env.',
  ),
  only('env/(?!workers/worker-entry|metrics/)', [BASE, ENV], 'Only the worker entry runs engine jobs.'),
  only(
    'library/locks/',
    [BASE, 'base/arguments/', 'engine/concurrency/attempts\\.ts$'],
    'Locks reach a database or a cluster only through LockHost.',
  ),
  only(
    'library/queries/',
    [
      ...[BASE, 'library/encoding/', 'base/arguments/'],
      ...['library/locks/local-events\\.ts$', 'engine/(key-range|requests)\\.ts$'],
    ],
    'Lists reach a database or a cluster only through RowSource and LiveHost.',
  ),
  only(
    'library/indexes/(?!embedded/)',
    [
      ...[BASE, 'library/encoding/', 'base/arguments/', 'library/queries/'],
      'engine/(requests|key-range|shown-key|concurrency/(attempts|modify[a-z-]*))\\.ts$',
    ],
    'Indexes reach a database or a cluster only through IndexHost. Only indexes/embedded knows the write queue.',
  ),
  only(
    'library/handles/',
    [
      BASE,
      'library/encoding/',
      'base/arguments/',
      'library/locks/',
      'library/queries/',
      'library/indexes/(?!embedded/)',
      'engine/(requests|key-range|concurrency/(attempts|modify[a-z-]*))\\.ts$',
    ],
    'A view reaches a database or a cluster only through the interfaces of library/handles/backend.ts.',
  ),
  rule(
    'shared-layers-encode-no-keys',
    'These layers take only the types of read options from the requests of the engine. The shared checks are in src/base/arguments.',
    { path: anyOf(['library/queries/', 'library/handles/', 'library/indexes/(?!embedded/|write/)']) },
    { path: '^src/engine/requests\\.ts$', dependencyTypesNot: ['type-only'] },
  ),
  rule(
    'index-shapes-are-apart',
    'The embedded and the cluster parts of indexes do not import each other.',
    { path: '^src/library/indexes/(embedded|cluster)/' },
    { path: '^src/library/indexes/(embedded|cluster)/', pathNot: '^src/library/indexes/$1/' },
  ),
  only('raft/core/', [BASE], 'The Raft core has no engine, disk or network.'),
  only('raft/log/', [BASE, 'base/record-log/', 'raft/'], 'The Raft log does not use the engine.'),
  only('cluster/rpc/', [BASE, 'base/auth/', 'raft/core/'], 'The RPC layer reaches a store only through StoreService.'),
  only(
    'cluster/raftstore/',
    [BASE, 'base/auth/', 'base/record-log/', 'base/arguments/', 'engine/', 'raft/', 'cluster/rpc/'],
    'A store gets sockets and clocks through interfaces.',
  ),
  only(
    'cluster/raftstore/region/',
    [BASE, 'base/record-log/', 'raft/core/', 'engine/(batch|entry)\\.ts$'],
    'Region metadata and entry formats are pure values.',
  ),
  only(
    'library/client/(?!admin/)',
    [
      ...[
        BASE,
        'base/auth/',
        ENV,
        'library/encoding/',
        'library/locks/',
        'cluster/rpc/',
        'raft/core/',
        'cluster/config/',
      ],
      'engine/(requests|options|key|key-range|shown-key|concurrency/(attempts|guard-rows|modify[a-z-]*|wait-lines))\\.ts$',
      ...['base/arguments/', 'library/queries/', 'library/indexes/', 'library/handles/'],
      'library/types/',
    ],
    'The client shares only the checks of input and the common interface with the embedded database.',
  ),
  only(
    'library/client/admin/',
    [
      ...[BASE, 'base/auth/', ENV, 'cluster/rpc/', 'cluster/config/', 'library/client/'],
      'engine/(digest/|(options|key|read/empty-key)\\.ts$)',
    ],
    'Administration reaches stores only through RPCs.',
  ),
  only(
    'cluster/pd/',
    [BASE, 'base/auth/', 'engine/', 'raft/', 'cluster/rpc/', 'cluster/raftstore/'],
    'PD runs on the region of a store, and gets sockets through the RPC layer.',
  ),
  only(GATEWAY, [BASE, 'base/auth/'], 'The gateway gets storage, sockets and clock as Backend, Connection and Env.'),
  only(
    'cli/(?!data-browser/|shell/(key-candidates|shell-indexes|shell-store|shell-target)\\.ts$)',
    [
      BASE,
      'cli/(?!data-browser/)',
      'env/(platform/(holder-name|processes|shells)|stop-file|node-keys)\\.ts$',
      // Decoding uses nothing of the machine. It is in `env` because `base` imports no package.
      'env/input-text\\.ts$',
      // A command loads this file only if it was given a key.
      'cluster/config/key-file\\.ts$',
      // A command loads this file only after it has met corruption.
      'tools/diagnose/inspect/corruption-advice\\.ts$',
      'env/metrics/stats-fields\\.ts$',
      'tools/diagnose/checks/diagnosis\\.ts$',
      'cluster/raftstore/scrub/sweep-limits\\.ts$',
      'tools/json-lines/import-format\\.ts$',
    ],
    'Every command loads the presentation layer, which needs only plain data and the rules of its process. A type loads no code.',
    { dependencyTypesNot: ['type-only'] },
  ),
  only('cli/data-browser/shared/', [], 'The page and its server both use these files.'),
  only(
    'cli/data-browser/page/',
    ['cli/data-browser/shared/', 'cluster/pd/ui/format\\.ts$'],
    'The page runs in a web browser, and reaches its server only through HTTP.',
  ),
  rule(
    'embedded-database-needs-no-cluster',
    'An application that opens a database loads nothing of the cluster. Only a salvage words the hints of a store.',
    { path: anyOf(['library/(multi-process|embedded|handles|types)/']), pathNot: '/salvage\\.ts$' },
    { path: anyOf(['cluster/', 'raft/']) },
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
    { path: anyOf([ENV]), pathNot: '^src/env/input-text\\.ts$' },
  ),
];

/** The folders on the path of a call, lowest first. The files directly in `client` compose them. */
const clientRules = [
  rule(
    'client-routing-is-lowest',
    'Routing sends single requests, and knows nothing of the writes and transactions that they belong to.',
    { path: '^src/library/client/routing/' },
    { path: '^src/library/client/', pathNot: '^src/library/client/routing/' },
  ),
  rule(
    'client-write-imports-routing',
    'The path of a write builds on routing. Transactions build on it.',
    { path: '^src/library/client/write/' },
    { path: '^src/library/client/', pathNot: '^src/library/client/(routing|write)/' },
  ),
];

/** Returns the patterns of the files in a table such as ENGINE_EXPORTS. */
const engineFiles = (table) =>
  Object.entries(table).map(
    ([folder, names]) => `engine/${folder === '.' ? '' : `${folder}/`}(${names.replace(/\s+/g, '|')})\\.ts$`,
  );

const engineRules = [
  rule(
    'engine-file-is-private',
    'Other folders import only the files of ENGINE_EXPORTS and ENGINE_EXPORTS_FOR.',
    { path: '^src/(?!engine/)' },
    {
      path: '^src/engine/',
      pathNot: anyOf([ENGINE_EXPORTS, ...Object.values(ENGINE_EXPORTS_FOR)].flatMap(engineFiles)),
    },
  ),
  ...Object.entries(ENGINE_EXPORTS_FOR).map(([importers, table]) =>
    rule(
      `engine-file-is-for-${importers.replace(/\W+/g, '-')}`,
      'ENGINE_EXPORTS_FOR reserves this file for other folders.',
      { path: '^src/', pathNot: anyOf(['engine/', importers]) },
      { path: anyOf(engineFiles(table)) },
    ),
  ),
  rule(
    'sst-knows-no-logs',
    'A table reads neither log. It needs only the size of a value-log record, to add up the bytes that its pointers refer to.',
    { path: '^src/engine/sst/' },
    {
      path: '^src/engine/(wal|vlog)/',
      pathNot: '^src/engine/vlog/format\\.ts$',
    },
  ),
  rule(
    'pickers-are-pure',
    'Pickers and drop rules decide, and jobs act. They see no reader, writer, job or Env.',
    { path: '^src/engine/.*(picker|score|drop-rules)\\.ts$' },
    { path: '(writer|reader|builder|job|executor|db)\\.ts$|^src/base/env\\.ts$' },
  ),
  rule(
    'parts-know-no-db',
    'db.ts composes the parts of the engine. Among those parts, only the database of a cluster store builds on it.',
    { path: '^src/engine/[^/]+/', pathNot: '^src/engine/region/(cluster-db|db-with-system-rows)\\.ts$' },
    { path: '^src/engine/db\\.ts$' },
  ),
  rule(
    'parts-know-no-coordinator',
    'Tables, logs, caches and the like do not call the code that coordinates them.',
    { path: '^src/engine/(?!(background|recovery|write|region|threads)/)[^/]+/' },
    { path: '^src/engine/(background/background|recovery/recovery|write/write-queue)\\.ts$' },
  ),
];

const packageRules = [
  rule('unresolvable', 'The file or package does not exist.', {}, { couldNotResolve: true }),
  rule(
    'only-bundled-packages',
    'Published code imports Node, optionalDependencies and the bundled packages. The benchmark loads its rivals lazily.',
    { path: '^src/', pathNot: '^src/tools/bench/' },
    { dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'], pathNot: BUNDLED },
  ),
  rule(
    'core-without-packages',
    'The core imports no package. Native code comes in through Env.',
    { path: anyOf([BASE, 'base/auth/', 'base/arguments/', 'engine/', 'raft/', 'cluster/raftstore/', GATEWAY]) },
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
    ...orderRules('engine', ENGINE_LAYERS),
    ...orderRules('cluster/raftstore', RAFTSTORE_LAYERS),
    ...orderRules('redis', REDIS_LAYERS),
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
