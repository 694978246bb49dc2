/**
 * The pages of the API reference.
 *
 *   modules    maps each module of the page to its source. An export that several modules have appears once.
 *   main       the exports that open the page, in this order. The others follow in alphabetical order.
 *   sameCalls  maps a type to those whose members it repeats. The page links to those members, and describes only the
 *              others.
 *   onCluster  maps a type to its counterpart on a cluster. Each call gets a note on how the counterpart differs.
 *   examples   the calls that must have an example
 */
const words = (text) => text.trim().split(/\s+/);
const callsOf = (type, names) => words(names).map((name) => `${type}.${name}`);

/**
 * The calls of a database or transaction appear in this order, and the others after them in the order of their
 * declarations.
 */
export const CALL_ORDER = words(`
  constructor get getMany getEntry has getAsync getManyAsync put modify del batch add min max scan page find iterator count estimate
  deleteRange clear transaction update view begin snapshot versions watch live collection define collections lock tryLock election backup
  followBackup commit rollback savepoint rollbackTo in sync close`);

/** The rows of a table of options appear in this order, after those that it does not name. */
export const OPTION_ORDER = words(`
  prefix gte gt lte lt filter reverse limit cursor maxRead keysOnly after ttlMs expiresAt keepExpiry ifAbsent ifValue ifVersion retries
  isolation readOnly timeoutMs durability snapshot asOf staleMs signal reuse detectConflicts columnFamily version readVersion`);

/**
 * The types whose members have their home elsewhere: where their comments say, or in the language's strings and arrays.
 */
export const DESCRIBED_ELSEWHERE = words(
  'Stats Options LevelOptions ClusterLevelOptions FieldPath FieldValues TupleEnd Timed SchemaInput SchemaOutput DefinedScan IndexScan IndexedCollection',
);

const CONDITIONS = words('ifAbsent ifValue ifVersion');

/**
 * The options that the declarations of a type and its calls admit, but that a call refuses. The reference leaves them
 * out.
 */
export const REFUSED_OPTIONS = {
  Transaction: CONDITIONS,
  TxnPutOptions: CONDITIONS,
  TableWriter: [...CONDITIONS, 'keepExpiry'],
  TablePutOptions: [...CONDITIONS, 'keepExpiry'],
};

const MAIN_CALLS = `get getMany getEntry put del batch add scan page count deleteRange clear transaction begin snapshot watch collection lock
  modify find live election close`;

/** Returns the entries of `sameCalls` for several types that repeat the same ones. */
const repeating = (originals, types) => Object.fromEntries(words(types).map((type) => [type, words(originals)]));

export const PAGES = [
  {
    name: 'nokv',
    modules: { nokv: 'src/index.ts', 'nokv/client': 'src/library/client/index.ts' },
    main: words(`
      open connect Db ClusterClient DefinedCollection Index Transaction Scan DbIterator Snapshot Watch Collection Database Lock
      Election Leadership attach Reader restoreBackup listBackups describeBackups verifyBackups pruneBackups changeKey
      BackupFollower openTableWriter TableWriter NokvError hasCode`),
    sameCalls: {
      ...repeating('Db', 'ClusterClient Collection Reader ReaderRows Database DatabaseRows'),
      ...repeating('Db Collection ClusterClient', 'TypedClient ClusterCollection DatabaseCollection'),
      ...repeating('Transaction', 'ClusterTransaction TypedTransaction DatabaseTransaction'),
      ...repeating('Scan', 'TypedScan DatabaseScan'),
      ...repeating('Scan TypedScan', 'ClusterScan'),
      ...repeating('Snapshot', 'ClusterSnapshot DatabaseSnapshot'),
      ...repeating('Watch', 'ClusterWatch'),
      ...repeating('Lock', 'Leadership'),
    },
    onCluster: { Db: 'TypedClient', Transaction: 'TypedTransaction', Scan: 'TypedScan', Snapshot: 'ClusterSnapshot' },
    examples: [
      ...words('open connect attach restoreBackup hasCode Db.define DefinedCollection.index'),
      ...callsOf('Db', `${MAIN_CALLS} iterator backup followBackup stats`),
    ],
  },
  {
    name: 'level',
    modules: { 'nokv/level': 'src/library/level/index.ts' },
    main: words('Level ClusterLevel'),
    examples: ['Level.constructor', 'ClusterLevel.constructor'],
  },
  {
    name: 'keyv',
    modules: { 'nokv/keyv': 'src/library/keyv/index.ts' },
    main: ['KeyvNokv'],
    examples: ['KeyvNokv.constructor'],
  },
];
