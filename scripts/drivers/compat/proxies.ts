/**
 * Uses every kind of handle through a `Proxy`, as programs do that trace calls or connect lazily. A method then gets
 * the proxy as `this`, and fails if it touches a private member. The machines are simulated, and the handles may be
 * those of any release from 0.4 on.
 */

import type { connectWithEnv } from '../../../src/client/index.js';
import type { startJob } from '../../../src/engine/jobs.js';
import type { openWithEnv } from '../../../src/index.js';
import { startCluster } from '../../../test/support/simulated-cluster.js';

export interface Library {
  readonly openWithEnv: typeof openWithEnv;
  readonly connectWithEnv: typeof connectWithEnv;
  readonly startJob: typeof startJob;
}

type Handle = Record<string, unknown>;
type Use = (handle: Handle) => Promise<unknown>;

const TEXT = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const INDEX = { fields: ['n'] };
const nothing = (): void => undefined;
let lastName = 0;
const newName = (): string => `name${++lastName}`;
const wrapped = (handle: Handle): Handle => new Proxy(handle, {});

const call = async (handle: Handle, name: string, ...args: unknown[]): Promise<Handle> =>
  (await (handle[name] as (...args: unknown[]) => unknown)(...args)) as Handle;

const each = (names: string, args: () => unknown[]): [string, () => unknown[]][] =>
  names.split(' ').map((name) => [name, args]);

/** The members to try, each with its arguments. A handle has only some of them. Those that end a handle come last. */
const MEMBERS = new Map([
  ...each('name isOpen isClosed workdir options recovery keyEncoding fields token signal', () => []),
  ...each('get getEntry getAsync has versions del seek', () => ['a']),
  ...each('getMany getManyAsync', () => [['a']]),
  ...each('put deleteRange', () => ['a', 'b']),
  ...each('add min max', () => ['number', 1]),
  ...each('batch', () => [[{ type: 'put', key: 'a', value: 'b' }]]),
  ...each('modify', () => ['a', (value: unknown) => value]),
  ...each('scan page count estimate iterator watch snapshot begin savepoint collections', () => []),
  ...each('transaction update view onCommit onRollback', () => [nothing]),
  ...each('collection lock tryLock election campaign dropIndex', () => [newName()]),
  ...each('define', () => [newName(), TEXT]),
  ...each('index', () => ['n', INDEX]),
  ...each('take', () => [1]),
  ...each('next first leader indexes check rebuild toJSON stats status sync flush compact settle', () => []),
  ...each('clear drop commit rollback unlock return close', () => []),
]);

/** Returns a function that passes the result of a call on `parent` to `use`. */
const resultOf =
  (parent: (use: Use) => Promise<unknown>, name: string, args: () => unknown[] = () => []) =>
  (use: Use): Promise<unknown> =>
    parent(async (handle) => use(await call(handle, name, ...args())));

/** Each function passes a new handle of its kind to `use`. It fails if the release has no such handle. */
function handlesOf(db: Handle): Record<string, (use: Use) => Promise<unknown>> {
  const root = (use: Use): Promise<unknown> => use(db);
  const collection = resultOf(root, 'collection', () => ['plain', TEXT]);
  const defined = resultOf(root, 'define', () => ['defined', TEXT]);
  const index = resultOf(defined, 'index', () => ['n', INDEX]);
  const transactionOf = (parent: typeof root) => (use: Use) => parent((handle) => call(handle, 'transaction', use));
  const viewOf = (parent: typeof root, place: typeof root) => (use: Use) =>
    place((handle) => resultOf(transactionOf(parent), 'in', () => [handle])(use));
  return {
    collection,
    'defined collection': defined,
    index,
    transaction: transactionOf(root),
    'view of a collection': viewOf(root, collection),
    'defined transaction': transactionOf(defined),
    'view of an index': viewOf(defined, index),
    scan: resultOf(root, 'scan'),
    'scan of a defined collection': resultOf(defined, 'scan'),
    'scan of an index': resultOf(index, 'scan'),
    iterator: resultOf(root, 'iterator'),
    snapshot: resultOf(root, 'snapshot'),
    // The write keeps `next` from waiting for ever.
    watch: (use) => resultOf(root, 'watch')((watch) => call(db, 'put', 'a', 'b').then(() => use(watch))),
    lock: resultOf(root, 'lock', () => [newName()]),
    election: resultOf(root, 'election', () => [newName()]),
    // This comes last, because `close` ends all other handles.
    root,
  };
}

/** Returns the uses of a handle by name. Most call the proxy, and some pass it to `db`. */
function usesOf(db: Handle, kind: string): [string, Use][] {
  const passed: [string, Use][] = [
    ['in', (handle) => call(db, 'view', (txn: Handle) => call(txn, 'in', handle))],
    ['batch', (handle) => call(db, 'batch', [{ type: 'del', key: 'a', in: handle }])],
    ['get', (handle) => call(db, 'get', 'a', { snapshot: handle })],
  ];
  const called = Array.from(MEMBERS, ([name, args]): [string, Use] => [
    name,
    async (handle) => {
      if (typeof handle[name] !== 'function') return handle[name];
      return call(handle, name, ...(name === 'get' && kind.endsWith('index') ? [[1]] : args()));
    },
  ]);
  return [...passed.map(([name, use]): [string, Use] => [`as an argument of ${name}`, use]), ...called];
}

/** Maps the name of each use that the library has to its error, or to '' if it works. */
export async function outcomesOf(library: Library): Promise<Map<string, string>> {
  const world = await startCluster({ stores: [1] });
  const { newEnv } = world.machineAt('10.0.3.1', { startJob: library.startJob }).start();
  const shapes = {
    'a database': () => library.openWithEnv(newEnv(), '/bytes'),
    'a database with encodings': () => library.openWithEnv(newEnv(), '/typed', TEXT),
    'a shared database': () => library.openWithEnv(newEnv(), '/shared', { shared: true }),
    'a client': () => library.connectWithEnv(world.clientEnv(), world.addresses),
    'a client with encodings': () => library.connectWithEnv(world.clientEnv(), world.addresses, TEXT),
  };
  const outcomes = new Map<string, string>();
  for (const [shape, open] of Object.entries(shapes)) {
    // An earlier release may lack a shape or a kind of handle.
    const db = (await world.settled<unknown>(open()).catch(nothing)) as Handle | undefined;
    if (db === undefined) continue;
    for (const [kind, withHandle] of Object.entries(handlesOf(db))) {
      const names = await world.settled(
        withHandle(async (handle) => [...MEMBERS.keys()].filter((name) => name in handle)).catch(nothing),
      );
      if (!Array.isArray(names)) continue;
      for (const [name, use] of usesOf(db, kind)) {
        if (MEMBERS.has(name) && !names.includes(name)) continue;
        const outcome = withHandle((handle) => use(wrapped(handle))).then(() => '', String);
        outcomes.set(`${shape}: ${kind}: ${name}`, await world.settled(outcome));
      }
    }
    await world.settled(call(db, 'close'));
  }
  return outcomes;
}
