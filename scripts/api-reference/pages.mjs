/**
 * The pages of the API reference.
 *
 *   main       the exports that open the page, in this order. The others follow in alphabetical order.
 *   sameCalls  maps a type to the one whose calls it repeats. The page links to those calls, and describes only the
 *              others.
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
  'Stats Options LevelOptions ClusterLevelOptions FieldPath FieldValues TupleEnd Timed SchemaInput SchemaOutput DefinedScan IndexScan',
);

const CONDITIONS = words('ifAbsent ifValue ifVersion');
const PAST_STATES = words('snapshot asOf staleMs');

/**
 * The options that the declarations of a type and its calls admit, but that a call refuses. The reference leaves them
 * out.
 */
export const REFUSED_OPTIONS = {
  Transaction: CONDITIONS,
  TxnPutOptions: CONDITIONS,
  TableWriter: [...CONDITIONS, 'keepExpiry'],
  TablePutOptions: [...CONDITIONS, 'keepExpiry'],
  ClusterTransaction: [...PAST_STATES, 'reuse'],
  TransactionPutOptions: PAST_STATES,
};

const MAIN_CALLS = `get getMany getEntry put del batch add scan page count deleteRange clear transaction begin snapshot watch collection lock
  modify find live election close`;

const COMMON_INTERFACE = (db, transaction, scan) => ({
  Database: db,
  DatabaseRows: db,
  DatabaseCollection: db,
  DatabaseTransaction: transaction,
  DatabaseScan: scan,
});

export const PAGES = [
  {
    name: 'nokv',
    module: 'nokv',
    source: 'src/index.ts',
    main: words(`
      open Db DefinedCollection Index Transaction Scan DbIterator Snapshot Watch Collection Lock Election Leadership attach Reader
      restoreBackup listBackups describeBackups verifyBackups pruneBackups changeKey BackupFollower openTableWriter TableWriter NokvError hasCode`),
    sameCalls: {
      Collection: 'Db',
      Reader: 'Db',
      ReaderRows: 'Db',
      Leadership: 'Lock',
      ...COMMON_INTERFACE('Db', 'Transaction', 'Scan'),
    },
    examples: [
      ...words('open attach restoreBackup hasCode Db.define DefinedCollection.index'),
      ...callsOf('Db', `${MAIN_CALLS} iterator backup followBackup stats`),
    ],
  },
  {
    name: 'client',
    module: 'nokv/client',
    source: 'src/library/client/index.ts',
    main: words(`
      connect ClusterClient TypedClient DefinedCollection Index ClusterTransaction ClusterScan ClusterSnapshot ClusterWatch
      ClusterCollection Lock Election Leadership NokvError hasCode`),
    sameCalls: {
      TypedClient: 'ClusterClient',
      ClusterCollection: 'ClusterClient',
      TypedTransaction: 'ClusterTransaction',
      TypedScan: 'ClusterScan',
      TransactionScan: 'ClusterScan',
      Leadership: 'Lock',
      ...COMMON_INTERFACE('ClusterClient', 'ClusterTransaction', 'ClusterScan'),
    },
    examples: ['connect', ...callsOf('ClusterClient', MAIN_CALLS)],
  },
  {
    name: 'level',
    module: 'nokv/level',
    source: 'src/library/level/index.ts',
    main: words('Level ClusterLevel'),
    sameCalls: {},
    examples: ['Level.constructor', 'ClusterLevel.constructor'],
  },
  {
    name: 'keyv',
    module: 'nokv/keyv',
    source: 'src/library/keyv/index.ts',
    main: ['KeyvNokv'],
    sameCalls: {},
    examples: ['KeyvNokv.constructor'],
  },
];
