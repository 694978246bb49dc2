/**
 * The combinations of form and collection that differ on purpose. A test cannot ask for its form, only whether one of
 * these differences applies. Each difference quotes the sentence of the manual that states it, so a fault of the
 * product has no place here.
 */

import type { FormName } from '../forms.js';

export type Kind = 'plain' | 'defined';
type Where = (form: FormName, kind: Kind) => boolean;

const cluster: Where = (form) => form === 'a cluster';
const embedded: Where = (form) => form !== 'a cluster';
const oneProcess: Where = (form) => form === 'one process';
const plain: Where = (_, kind) => kind === 'plain';
const defined: Where = (_, kind) => kind === 'defined';

const GUARANTEES = 'docs/reference/guarantees.md';
const INDEXES = 'docs/guides/indexes.md';
const LIMITS = 'docs/reference/limits.md';
const PROCESSES = 'docs/guides/several-processes.md';
const TRANSACTIONS = 'docs/guides/transactions.md';

export const DIFFERENCES = {
  'always syncs': [cluster, GUARANTEES, 'No setting weakens this, and the option `durability` has no effect.'],
  'has one copy': [embedded, GUARANTEES, 'An embedded database has only one copy of the data'],
  'has replicas': [
    cluster,
    GUARANTEES,
    'A cluster splits the keys into *regions*, and keeps each region on several stores, normally three.',
  ],
  'has no other process': [
    oneProcess,
    PROCESSES,
    'With `multiProcess: true`, several processes on one machine can read and write the same database',
  ],
  'has no workdir': [
    cluster,
    GUARANTEES,
    'NoKV has two shapes: the *embedded database* that `open` returns, and the *cluster* that `connect` reaches.',
  ],
  'needs a refresh': [oneProcess, GUARANTEES, 'It sees the state at its `open` or its last `refresh()`.'],
  'starts a scan late': [
    cluster,
    GUARANTEES,
    'An embedded scan takes its snapshot at the call, and a cluster scan at its first read.',
  ],
  'starts a transaction late': [
    cluster,
    GUARANTEES,
    'An embedded transaction takes the snapshot at its start, and a cluster transaction at its first read.',
  ],
  'is always serializable': [
    defined,
    INDEXES,
    'The transaction is serializable, and its reads of an index see its own writes.',
  ],
  'awaits earlier writes': [
    defined,
    INDEXES,
    "It begins when the program's earlier puts, deletes and batches of all defined collections have ended",
  ],
  'commits blind writes': [
    cluster,
    GUARANTEES,
    '| The transaction reads nothing. | It can conflict on the keys that it writes. | It never conflicts. |',
  ],
  'ignores an emptied range': [
    cluster,
    GUARANTEES,
    '| It writes an absent key in a range that another writer has deleted meanwhile. | Conflict | No conflict |',
  ],
  'conflicts with expiry': [
    cluster,
    GUARANTEES,
    'a row that it has read expires before the commit. | No conflict | Conflict, unless the row was only scanned |',
  ],
  'bounds its history': [embedded, GUARANTEES, 'or if the writes since its start exceed `transactionHistoryBytes`'],
  'has fewer calls': [defined, INDEXES, 'A defined collection has no `add`, `min` or `max`'],
  'clears rows in steps': [defined, INDEXES, '`clear` works in steps'],
  'clears at once': [plain, GUARANTEES, 'follow the rules above, with one exception. Its `clear` works in steps'],
  'holds all writes for a clear': [cluster, INDEXES, 'On a cluster, all writes to the collection wait.'],
  'has no history window': [embedded, GUARANTEES, 'or on a cluster with [`asOf` or `staleMs`]'],
  'writes only with PD': [
    defined,
    'docs/operations/control-plane.md',
    'They fail with `NOKV_TIMEOUT`, because each is a transaction that reads.',
  ],
  'merges no reads': [embedded, LIMITS, '| Keys and ranges that a serializable transaction reads | 4,194,304.'],
  'has small transactions': [cluster, LIMITS, '| Keys and values of one write | 16 MiB |'],
  'bounds its queue by memory': [
    defined,
    LIMITS,
    '| Waiting writes of defined collections | 75 % of the heap (`--max-old-space-size` less 16 MiB) or of the memory.',
  ],
  'orders each key': [
    cluster,
    GUARANTEES,
    '**A cluster** applies the plain writes of one client in the order of their calls if they share a key.',
  ],
  'shares log entries': [
    cluster,
    GUARANTEES,
    'On a cluster, concurrent writes of one key can share an entry of the Raft log. The watch then delivers only the last of them.',
  ],
  'merges changes': [defined, INDEXES, 'concurrent writes to one key, a [watch](watch.md) may report only the last.'],
  'has cluster time': [
    cluster,
    GUARANTEES,
    "which follows the majority of the nodes' clocks and never goes back. The clocks of the clients do not count.",
  ],
  'starts a TTL at the commit': [
    cluster,
    GUARANTEES,
    'In an embedded transaction, a `ttlMs` starts at the call of `txn.put`. In a cluster transaction, it starts with the commit.',
  ],
  'never times out': [
    oneProcess,
    GUARANTEES,
    'An embedded write has no timeout, so its outcome is unknown only when the disk fails.',
  ],
  'has no client queues': [
    embedded,
    'docs/guides/overload.md',
    'A job can start writes faster than a [cluster](../reference/client.md) serves them.',
  ],
  'retries a busy store': [cluster, 'docs/guides/overload.md', 'An overload can also end a write with `NOKV_TIMEOUT`.'],
  'reserves for five seconds': [
    cluster,
    TRANSACTIONS,
    'Other writes of those keys wait while the function runs, for 5 seconds at most.',
  ],
  'has no indexes': [plain, INDEXES, 'Indexes belong to a *defined collection*, which `define` returns.'],
} as const satisfies Record<string, readonly [where: Where, page: string, sentence: string]>;

export type Difference = keyof typeof DIFFERENCES;
