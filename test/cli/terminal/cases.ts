/**
 * How each command runs in commands.long.built.test.ts. `args` follow the name of the command, and are shell words. The
 * files of stage.ts are in the parent directory. $PEER accepts connections and never answers, and $CLUSTER is a running
 * cluster.
 */

export interface Case {
  readonly args: string;
  /** Directories of the stage that the command changes. It gets copies in its own directory. */
  readonly copies?: readonly string[];
  /** Commands that run before it in its directory, and after it. Each must succeed. */
  readonly before?: readonly string[];
  readonly after?: readonly string[];
}

export interface LastingCase extends Case {
  /** Matches a line that shows the work under way. */
  readonly shows: RegExp;
  /** The names that the command may leave in its directory, besides the copies and what `before` has created. */
  readonly leaves?: readonly string[];
  /** For a command that runs until it is stopped: matches what it prints at the end. Its exit status is 0. */
  readonly stops?: RegExp;
  /** True if `shows` appears only after the command has started a local cluster. */
  readonly startsCluster?: boolean;
  /** True if its orderly shutdown waits for the cluster. It must then say so, and obey a second Ctrl-C. */
  readonly needsClusterToStop?: boolean;
  /** True if the command reads keys, so that the system suspends it in the background, like an editor. */
  readonly isInteractive?: boolean;
  /** What ends an interactive command that only cancels its current line at Ctrl-C. */
  readonly thenKeys?: string;
}

type Cases<T> = Readonly<Record<string, T | readonly T[]>>;

const onCopy = (name: string, args = ''): Case => ({ args: `${args} -w ${name}`, copies: [name] });
const CONFIG = { args: '--config ../raft_config.json' };
const DB = { args: '-w ../db' };
const TABLE = '../tables/*.sst';
const UP = 'cluster up --home home --nodes 1 --detach';
const WITH_USER = { before: ['role add r -w db', 'user add u --role r -w db'] };

/** These commands must end without reading the data, however large it is. */
export const INSTANT: Cases<Case> = {
  autocomplete: { args: 'bash' },
  'autocomplete create': { args: '' },
  'autocomplete script': { args: 'bash' },
  'backup list': { args: '--from ../backups' },
  'backup prune': { args: '--from backups --keep 1', copies: ['backups'] },
  'cert create-ca': { args: '' },
  'cert create-client': { args: 'root --dir certs', copies: ['certs'] },
  'cert create-node': { args: '127.0.0.1 --dir certs', copies: ['certs'] },
  'cluster ps': { args: '--home ..' },
  collections: { args: '-w ../shop' },
  completion: { args: 'bash' },
  'config catalog': { args: `${CONFIG.args} --store 1 --workdir store` },
  'config explain': { args: `${CONFIG.args} --store 1` },
  'config init': { args: '--config new.json' },
  'config pd': CONFIG,
  'config regions': CONFIG,
  'config stores': CONFIG,
  'config validate': CONFIG,
  find: { args: 'k000001 -w ../db' },
  get: { args: 'k000001 -w ../db' },
  help: { args: '' },
  'index drop': onCopy('shop', 'city --collection users --yes'),
  'index list': { args: '-w ../shop' },
  'key change': {
    args: '--of secret --from-file ../old.key --to-file ../new.key',
    before: ['put k v --create -w secret --encryption-key-file ../old.key'],
  },
  'key create': { args: '' },
  'key show': { args: '--of ../shop --file ../old.key' },
  manifest: DB,
  'manifest check': DB,
  'manifest dump': DB,
  'metrics dashboard': { args: '' },
  'metrics rules': { args: '' },
  'migrate rollback': onCopy('node'),
  'migrate status': { args: '-w ../node' },
  put: onCopy('db', 'k v'),
  'raft dump': { args: '-w ../node' },
  'redis compat': { args: '' },
  regions: { args: '-w ../node' },
  'role add': onCopy('db', 'r'),
  'role grant': { ...onCopy('db', 'r k --access read-write'), ...WITH_USER },
  'role list': DB,
  'role remove': { ...onCopy('db', 'r'), before: ['role add r -w db'] },
  'role revoke': {
    ...onCopy('db', 'r k'),
    before: ['role add r -w db', 'role grant r k --access read-write -w db'],
  },
  stats: [DB, { args: '-w ../values' }],
  upgrade: onCopy('db'),
  'user add': onCopy('db', 'u'),
  'user grant': { ...onCopy('db', 'u r'), before: ['role add r -w db', 'user add u -w db'] },
  'user list': DB,
  'user passwd': { ...onCopy('db', 'u'), ...WITH_USER },
  'user remove': { ...onCopy('db', 'u'), ...WITH_USER },
  'user revoke': { ...onCopy('db', 'u r'), ...WITH_USER },
  vlog: { args: '-w ../values' },
  'wal check': DB,
  'wal dump': DB,
};

/** The text of these instant commands has a new random id or key in each run, or the spinner of an oclif plugin. */
export const NOT_COMPARED: readonly string[] = [
  'autocomplete',
  'autocomplete create',
  'cert create-ca',
  'config init',
  'key create',
];

const SMALL = { args: '-w ../small' };

/**
 * These reports must have the same text on a terminal and in a pipe. So must those of the instant commands that need no
 * preparation.
 */
export const REPORTS: Cases<Case> = {
  'backup verify': { args: '--from ../small-backups' },
  check: SMALL,
  compact: onCopy('small'),
  count: SMALL,
  doctor: SMALL,
  'index check': SMALL,
  'index get': { args: 'city Rome --collection users -w ../small' },
  largest: SMALL,
  'migrate init': onCopy('small', '--cluster-id c --peer 1'),
  'migrate plan': SMALL,
  'migrate report': SMALL,
  'migrate verify': SMALL,
  scan: { args: '--keys-only -w ../small' },
  shell: { args: '-e count -w ../small' },
  space: SMALL,
  'sst export': { args: '--out out --name rows -w ../small' },
  'sst ingest': { args: '../small-tables/*.sst -w new' },
  'sst inspect': SMALL,
  'vlog gc': onCopy('small'),
};

/** The same holds for these reports on $CLUSTER. */
export const CLUSTER_REPORTS: Cases<Case> = {
  'cluster health': { args: '' },
  'cluster info': { args: '' },
  doctor: { args: '' },
  'pd members': { args: '' },
  'pd operators': { args: '' },
  regions: { args: '' },
  'regions explain': { args: '1' },
  'regions verify': { args: '' },
  stats: { args: '' },
  stores: { args: '' },
};

const bytes = (label: string): RegExp => new RegExp(`${label}: [1-9][\\d.]* [KM]iB`);
const count = (label: string): RegExp => new RegExp(`${label}: [1-9]`);
const NEW_DB = { leaves: ['new'], after: ['check -w new'] };
const checked = (name: string, args: string): Case => ({
  ...onCopy(name, args),
  after: [`check -w ${name}`],
});
/** No index serves this condition, so a search reads every row. */
const NOTHING = '--where text=none';
const SERVER = { leaves: ['new'], stops: /stopped/ };
const ON_SHARED = { before: ['put k v --create -w new --options ../shared.toml'] };

/** The work of these commands lasts because the disk is slow, or because it has no end. */
export const LASTING: Cases<LastingCase> = {
  'backup create': { args: '-w ../db --to to --copy', shows: /Backing up: /, leaves: ['to'] },
  'backup restore': { args: '--from ../backups --to new', shows: /Restoring: /, leaves: ['new'] },
  'backup verify': { args: '--from ../backups', shows: /Verifying: / },
  'bench transfer': { args: '-w new --accounts 100 --duration 10m', shows: /: [1-9]/, ...NEW_DB },
  'bench ycsb': {
    args: '-w new --records 100 --operations 100000 --rate 100 --workloads C',
    shows: count('round 1'),
    leaves: ['new'],
  },
  check: [
    { ...DB, shows: bytes('Checking') },
    { args: '-w ../values', shows: bytes('Checking') },
  ],
  'cluster logs': { args: '--home .. --follow', shows: /^/, stops: /^/ },
  'cluster up': {
    args: '--home home --nodes 1',
    shows: /stop +Ctrl-C/,
    startsCluster: true,
    stops: /stopping/,
    leaves: ['home'],
  },
  compact: { ...checked('db', '--rewrite'), shows: /Compacting: \d+%.*, \d\.\d s/ },
  count: [
    { ...DB, shows: count('Counting') },
    { args: '-w ../deleted', shows: /Counting: [1-9]\d* rows, \d\.\d s/ },
  ],
  del: [
    { ...checked('db', '--prefix k --yes'), shows: count('Counting') },
    { ...checked('shop', '--collection users --prefix k00 --yes'), shows: /Deleting/ },
  ],
  doctor: { ...DB, shows: bytes('Checking') },
  export: [
    { args: '-w ../db --out out.jsonl', shows: count('Exporting') },
    { args: '-w ../deleted --out out.jsonl', shows: /Exporting: [1-9]\d* rows, \d\.\d s/ },
    { args: '-w ../db --out out.jsonl --skip-damaged', shows: count('Exporting') },
  ],
  import: [
    { args: '../rows.jsonl -w new', shows: bytes('Importing'), ...NEW_DB },
    { args: '../checked.jsonl -w new', shows: bytes('Checking') },
  ],
  'index check': { args: '-w ../shop', shows: count('Checking users') },
  'index get': { args: `city --collection users ${NOTHING} -w ../shop`, shows: /Searching/ },
  'index rebuild': { ...checked('shop', '--collection users'), shows: count('Rebuilding city') },
  largest: { ...DB, shows: /Measuring: / },
  'migrate init': { ...onCopy('db'), shows: /Converting/, after: ['put k v -w db'] },
  'migrate plan': [
    { ...DB, shows: bytes('large values') },
    { args: '--full -w ../db', shows: bytes('Checking') },
  ],
  'migrate report': { ...DB, shows: /Checking/ },
  'migrate run': {
    ...onCopy('db', '--home home --replicas 1'),
    shows: /stop +Ctrl-C/,
    startsCluster: true,
    stops: /stopping/,
    leaves: ['home'],
  },
  'migrate verify': { ...DB, shows: bytes('Reading') },
  pd: { args: '-w new --id 1 --init --addr $ADDRESS', shows: /serves at/, ...SERVER },
  redis: { args: '-w new --addr $ADDRESS', shows: /Stop +Ctrl-C/, ...SERVER },
  'redis import': { args: '../dump.rdb -w new', shows: bytes('Checking') },
  repair: { args: '-w ../db --out new', shows: count('Repairing') },
  scan: { args: `--collection users ${NOTHING} -w ../shop`, shows: /Searching/ },
  serve: { args: '-w new --store 1 --init --addr $ADDRESS', shows: /serves at/, ...SERVER },
  shell: { ...onCopy('db'), shows: /> /, stops: /^/, isInteractive: true, thenKeys: '\x04' },
  sim: [
    { args: '--seconds 3000', shows: /Simulating/ },
    { args: '--seconds 3000 --seeds 8 --jobs 2', shows: /Seeds: / },
  ],
  space: { ...DB, shows: bytes('Measuring') },
  'sst build': [
    { args: '../rows.jsonl --out out', shows: bytes('Building'), leaves: ['out'] },
    { args: '../rows.jsonl --out out --sort', shows: bytes('Sorting'), leaves: ['out'] },
  ],
  'sst dump': { args: `${TABLE} --keys-only`, shows: /k00/ },
  'sst export': { args: '-w ../db --out out', shows: /Exporting: /, leaves: ['out'] },
  'sst inspect': [
    { ...DB, shows: bytes('Reading') },
    { args: TABLE, shows: bytes('Reading') },
  ],
  'sst ingest': { args: `${TABLE} -w new`, shows: /ingesting/, ...NEW_DB },
  ui: { args: '-w ../db --no-open', shows: /Open http/, stops: /stopped/ },
  'vlog gc': { ...checked('values', '--ratio 0.05'), shows: /Collecting garbage/ },
  watch: { args: '-w new --options ../shared.toml', shows: /^/, stops: /^/, ...ON_SHARED },
};

/** These commands wait for the node of a local cluster, which the test has suspended. */
export const ON_SUSPENDED_NODE: Cases<LastingCase> = {
  'cluster down': { args: '--home home --yes', shows: /Deleting/, before: [UP] },
  'cluster health': { args: '--home home --wait 1m', shows: /Waiting/, before: [UP] },
  'cluster start': { args: '--home home', shows: /Starting/, before: [UP] },
  'cluster up': { args: '--home home --detach', shows: /Starting/, before: [UP] },
  'cluster stop': { args: '--home home', shows: /Stopping/, before: [UP] },
};

/** Every command with --cluster also waits for $PEER. These are the other arguments that it needs for that. */
export const PEER_ARGS: Readonly<Record<string, string>> = {
  'backup create': '--to to',
  'backup follow': '--to to',
  'backup restore': '--from ../backups',
  'clients close': 'store1-0a-1',
  'cluster health': '--wait 1m',
  del: 'k',
  find: 'k',
  get: 'k',
  import: '../rows.jsonl',
  'index drop': 'city --collection users --yes',
  'index get': 'city --collection users',
  'index rebuild': '--collection users',
  'migrate expand': '--store 2@$PEER',
  'migrate remove-peer': '--store 2',
  'migrate report': '-w ../node',
  'migrate status': '-w ../node',
  'migrate transfer-leader': '--store 2',
  put: 'k v',
  'recover apply': '../plan.json --yes',
  'recover plan': '--lost-stores 2 --out plan.json',
  redis: '--addr $ADDRESS',
  'redis import': 'redis://$PEER',
  'regions add-peer': '--store 2 --addr $PEER',
  'regions explain': '1',
  'regions merge': '1',
  'regions remove-peer': '--store 2',
  'regions replace-peer': '--store 2 --new-store 3 --addr $PEER',
  'regions split': 'k',
  'regions transfer-leader': '--store 2',
  'role add': 'r',
  'role grant': 'r k --access read-write',
  'role remove': 'r',
  'role revoke': 'r k',
  'sst ingest': TABLE,
  'stores drain': '2 --wait 1m',
  'stores rejoin': '-w store',
  'stores remove': '2',
  ui: '--no-open',
  undo: '--prefix k --as-of 1m --yes',
  'user add': 'u',
  'user export': 'users.json',
  'user grant': 'u r',
  'user import': '../users.json',
  'user passwd': 'u',
  'user remove': 'u',
  'user revoke': 'u r',
};

/** These commands need --cluster, although they also have --workdir. */
export const NEED_CLUSTER: readonly string[] = [
  ...['migrate expand', 'migrate remove-peer', 'migrate transfer-leader', 'stores rejoin'],
];

/** The commands that differ from the others while they wait for $PEER. */
export const PEER_EXCEPTIONS: Readonly<Record<string, Partial<LastingCase>>> = {
  'stores rejoin': { copies: ['store'] },
  top: { shows: /waiting for the first sample/, stops: /^/, isInteractive: true },
};

const S3 = '--s3-endpoint http://$PEER --s3-access-key-id test --s3-secret-access-key test';

/** These commands wait for $PEER in another role than that of a cluster. */
export const ON_OTHER_PEER: Cases<LastingCase> = {
  'backup create': { args: `-w ../db --to s3://bucket/b ${S3}`, shows: /Backing up/ },
  'backup list': { args: `--from s3://bucket/b ${S3}`, shows: /Reading the backups/ },
  'backup prune': { args: `--from s3://bucket/b --keep 1 ${S3}`, shows: /Pruning/ },
  doctor: { args: '--expvar $PEER', shows: /Checking/ },
  'redis import': { args: 'redis://$PEER -w new', shows: /Importing/, ...NEW_DB },
  stats: { args: '--expvar $PEER', shows: /Waiting for/ },
};

/**
 * These commands wait for the work of a store, whose disk is slow. They also run with the store suspended before
 * Ctrl-C.
 */
export const ON_SLOW_STORE: Cases<LastingCase> = {
  compact: { args: '', shows: /Compacting store 1 \(1 of 1\): \d+%, tables, \d\.\d s/ },
};

const SLOWLY = '--rate-limit 64KiB';

/**
 * These commands are under way in $CLUSTER. They run twice, and the second time the cluster is suspended before Ctrl-C.
 */
export const ON_CLUSTER: Cases<LastingCase> = {
  'backup create': { args: `--to to ${SLOWLY}`, shows: /Backing up: /, leaves: ['to'] },
  'backup follow': {
    args: '--to to',
    shows: /can restore/,
    stops: /stopped at/,
    leaves: ['to'],
    needsClusterToStop: true,
  },
  export: { args: `--out out.jsonl ${SLOWLY}`, shows: /Exporting: / },
  redis: {
    args: '--addr $ADDRESS',
    shows: /Stop +Ctrl-C/,
    stops: /stopped/,
    needsClusterToStop: true,
  },
  top: { args: '', shows: /\d\d:\d\d:\d\d/, stops: /^/, isInteractive: true },
  ui: { args: '--no-open', shows: /Open http/, stops: /stopped/ },
  undo: [
    { args: `--prefix k --as-of $EARLIER --dry-run ${SLOWLY}`, shows: /Comparing: / },
    { args: `--prefix k --as-of $EARLIER --yes --skip-too-large ${SLOWLY}`, shows: /Undoing: / },
  ],
  watch: { args: '', shows: /^/, stops: /^/ },
};
