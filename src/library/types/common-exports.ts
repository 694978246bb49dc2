/** The public names that both `nokv` and `nokv/client` export. */

export type {
  AtomicOptions,
  Key,
  RowEntry,
  TxnAtomicOptions,
  Value,
  WriteConditions,
} from '../../base/arguments/types.js';
export {
  BusyError,
  ClosedError,
  ConflictError,
  type ConflictReason,
  DuplicateError,
  IoError,
  NokvError,
  type NokvErrorCode,
  ReadOnlyError,
  SchemaError,
  TimeoutError,
  TransactionDoneError,
  type TransactionEnd,
  TransactionTooLargeError,
} from '../../base/errors.js';
export { endOf, type PrefixEnd, type TupleEnd } from '../../base/prefix-end.js';
export type { Change, DeleteChange, PutChange } from '../../base/rows/change.js';
export type { ModifyOptions, TxnModifyOptions } from '../../engine/concurrency/modify.js';
export { hasCode } from './has-code.js';
export { rowType } from '../indexes/row-type.js';
export type { SchemaInput, SchemaOutput, StandardSchema } from '../indexes/standard-schema.js';
export type {
  CollectionCheck,
  DefineOptions,
  UpgradeFunction,
  FieldPath,
  FieldValues,
  IndexCheck,
  IndexInfo,
  IndexOptions,
  IndexState,
  IndexValue,
  StepOptions,
} from '../indexes/types.js';
export type { FieldCondition, FieldQuery, Where } from '../indexes/where/types.js';
export type { Election, GuardedTransactionOptions, Leader, Leadership, Lock, LockOptions } from '../locks/types.js';
export { type FieldBounds, type FieldRange, type IsNull, isNull, range } from '../queries/conditions.js';
export type { Page } from '../queries/page-types.js';
export type {
  Filter,
  Filtered,
  FindOptions,
  FoundPage,
  LiveList,
  LiveOptions,
  LivePage,
  Query,
} from '../queries/types.js';
export type {
  Awaitable,
  Database,
  DatabaseCollection,
  DatabaseOperation,
  DatabaseRow,
  DatabaseRows,
  DatabaseScan,
  DatabaseSnapshot,
  DatabaseTransaction,
  DefinedCollection,
  DefinedTransaction,
  IndexedCollection,
} from './database.js';
export type {
  DefinedOperation,
  DefinedRangeDelete,
  DefinedReadOptions,
  DefinedScan,
  Index,
  IndexPageOptions,
  IndexQuery,
  IndexRange,
  IndexReads,
  IndexScan,
  IndexScanOptions,
  ReadTiming,
  Timed,
} from './defined.js';
