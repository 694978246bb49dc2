/** Runs one test on plain and defined collections in every form, each time on an empty database. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { NokvError } from '../../../src/base/errors.js';
import { PD_REGION } from '../../../src/cluster/rpc/pd-region.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import type {
  Database,
  DatabaseCollection,
  DefinedCollection,
  DefinedTransaction,
} from '../../../src/library/types/database.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { intercept } from '../../library/client/support/intercept.js';
import { IS_FULL } from '../../support/depth.js';
import { expectNothingPlain } from '../../support/encryption.js';
import { wrapMethod } from '../../support/patch.js';
import { type PlatformName, PLATFORMS, platformsAt } from '../../support/platforms.js';
import {
  ClusterForm,
  ENCODINGS,
  type Form,
  type FormOptions,
  startClusterForm,
  startEmbedded,
  STORED,
  storedKey,
} from '../forms.js';
import { type Difference, DIFFERENCES, type Kind } from './differences.js';

/** A defined collection has an index on `n`. */
export interface Row {
  readonly n: number;
  readonly text?: string;
}
/** A collection of either kind. A plain one has all calls of this type, except those for indexes. */
export type Rows = DefinedCollection<string, Row>;
export type Txn = DefinedTransaction<string, Row>;

export interface Program {
  readonly db: Database;
  /** The collection under test. On a cluster, its keys below "m" and its other keys lie in different regions. */
  readonly rows: Rows;
  /** Another collection of the same kind, in another region. */
  readonly second: Rows;
  /** A collection that is always plain. */
  readonly plain: DatabaseCollection<string, number>;
}

export interface Scene extends Program, Pick<Form, 'advance' | 'nowMs'> {
  readonly form: Form;
  readonly other: Program;
  readonly differs: (difference: Difference) => boolean;
  /** Starts a further program. */
  readonly join: (options?: object) => Promise<Program>;
  /** Starts the form again after a crash. */
  readonly restart: () => Promise<Scene>;
}

interface Options extends Pick<FormOptions, 'open'> {
  /** The test leaves lasting damage, so that no later test can use its cluster. */
  readonly spoils?: boolean;
  /**
   * The test needs a cluster of three stores. At the short depth, the other tests get one store, which saves most of
   * their CPU time.
   */
  readonly replicated?: boolean;
  /** The guarantee does not apply where one of these differences does. */
  readonly unless?: readonly Difference[];
}

const FORMS = ['one process', 'the owner', 'another member', 'a cluster'] as const;
const LOCKS = { columnFamily: 'lock', ...STORED } as const;
const ROWS = { plain: ['rows'], defined: ['rows', '\0r'] } as const;

async function programOf(db: Database, kind: Kind): Promise<Program> {
  const open = (name: string): Rows | Promise<Rows> =>
    kind === 'plain' ? (db.collection(name, ENCODINGS) as unknown as Rows) : db.define<string, Row>(name, ENCODINGS);
  const plain = db.collection<string, number>('plain', ENCODINGS);
  return { db, plain, rows: await open('rows'), second: await open('second') };
}

/** The stored rows of a database that has only the two defined collections and their indexes. */
let definitions: Promise<{ type: 'put'; key: Uint8Array; value: Uint8Array }[]> | undefined;

/**
 * Creating an index takes several transactions, which cost more than most tests. Each test therefore gets a copy of
 * their result.
 */
async function createDefinitions(): NonNullable<typeof definitions> {
  const { db, settled } = await startEmbedded('one process');
  const { rows, second } = await settled(programOf(db, 'defined'));
  for (const one of [rows, second]) await settled(one.index('n', { fields: ['n'] }));
  return (await db.scan(STORED).take(99)).map(({ key, value }) => ({ type: 'put', key, value }));
}

/**
 * A transaction that never ends leaves its AsyncLocalStorage enabled, which would slow down every promise of all later
 * tests.
 */
function disableStoragesAfterTest(): void {
  const storages = new Set<AsyncLocalStorage<unknown>>();
  const undo = wrapMethod(AsyncLocalStorage.prototype, 'run', function (original, ...args) {
    storages.add(this);
    return original.apply(this, args);
  });
  onTestFinished(() => {
    undo();
    for (const storage of storages) storage.disable();
  });
}

/** Plays a test, and then checks that the index has kept up with whatever the test did. */
async function play(
  form: Form,
  kind: Kind,
  differs: Scene['differs'],
  body: (scene: Scene) => Promise<void>,
): Promise<void> {
  const newScene = async (): Promise<Scene> => ({
    ...(await programOf(form.db, kind)),
    other: await programOf(form.other, kind),
    form,
    differs,
    advance: form.advance,
    nowMs: form.nowMs,
    join: async (options) => programOf(await form.join(options), kind),
    restart: async () => (scene = await form.start().then(newScene)),
  });
  let scene = await newScene();
  await body(scene);
  if (kind === 'plain' || scene.db.isClosed) return;
  const result = await scene.rows.check();
  expect(result).toMatchObject({ isConsistent: true });
  expect(result.indexes[0]).toMatchObject({ name: 'n' });
}

const spareClusters = new Map<string, { readonly file: unknown; readonly form: ClusterForm }>();

/**
 * Starting a cluster costs more than most tests. A test that passes therefore leaves its nodes to the next test of its
 * file.
 */
async function withCluster(
  kind: Kind,
  platform: PlatformName,
  { spoils = false, replicated = IS_FULL }: Options,
  run: (form: Form) => Promise<void>,
): Promise<void> {
  const stores = replicated ? [1, 2, 3] : [1];
  const layout = `${kind} on ${stores.length} with ${platform}`;
  const [file, spare] = [expect.getState().testPath, spareClusters.get(layout)];
  spareClusters.delete(layout);
  const cuts = [storedKey(ROWS[kind]), storedKey(ROWS[kind], 'm'), storedKey(['second'])];
  const form =
    spare && spare.file === file
      ? await spare.form.settled(spare.form.start())
      : await startClusterForm({
          cuts,
          stores,
          platform: PLATFORMS[platform],
          isEncrypted: kind === 'defined' && platform === 'Linux',
        });
  // These calls also wait for the elections and for PD, and give both clients their routes.
  const [, locks] = await form.settled(Promise.all([form.db.clear(STORED), form.other.count(LOCKS)]));
  if (locks > 0) await form.settled(form.other.clear(LOCKS));
  await run(form);
  if (!spoils) spareClusters.set(layout, { file, form });
}

/**
 * Returns the platforms of one combination. At the short depth, the embedded combinations of a test take turns, so that
 * the test meets every platform at no extra cost. A cluster is reused by later tests, so its platform depends only on
 * the kind.
 */
function platformsOf(title: string, name: (typeof FORMS)[number], kind: Kind): readonly PlatformName[] {
  if (name === 'a cluster') return IS_FULL ? ['Linux', 'Windows'] : [kind === 'plain' ? 'Windows' : 'Linux'];
  return platformsAt(title.length + 2 * FORMS.indexOf(name) + Number(kind === 'defined'));
}

/** Returns a variant of `guarantee` with options. */
export const guaranteeWith =
  ({ unless = [], ...options }: Options) =>
  (title: string, body: (scene: Scene) => Promise<void>): void => {
    describe(title, () => {
      for (const name of FORMS) {
        for (const kind of ['plain', 'defined'] as const) {
          const differs = (difference: Difference): boolean => DIFFERENCES[difference][0](name, kind);
          if (unless.some(differs)) continue;
          it.each(platformsOf(title, name, kind))(`${kind}, ${name}, %s`, async (platform) => {
            disableStoragesAfterTest();
            const stored = kind === 'defined' && (await (definitions ??= createDefinitions()));
            const run = async (form: Form): Promise<void> => {
              if (stored) await form.settled(form.db.batch(stored, { durability: 'disk', ...STORED }));
              await form.settled(play(form, kind, differs, body));
              if (form.world.world.isEncrypted) for (const disk of form.disks) expectNothingPlain(disk);
            };
            // Two of the six embedded combinations of each test have a key.
            const isEncrypted = (title.length + FORMS.indexOf(name)) % 3 === Number(kind === 'defined');
            await (name === 'a cluster'
              ? withCluster(kind, platform, options, run)
              : run(
                  await startEmbedded(name, {
                    platform: PLATFORMS[platform],
                    isEncrypted,
                    ...options,
                  }),
                ));
          });
        }
      }
    });
  };

export const guarantee = guaranteeWith({});
export const guaranteeUnless = (...unless: Difference[]): typeof guarantee => guaranteeWith({ unless });

// These casts serve the tests that a difference restricts to some combinations.
export const asPlain = (rows: Rows) => rows as unknown as DatabaseCollection<string, Row>;
export const asCluster = (form: Form): ClusterForm =>
  form instanceof ClusterForm ? form : expect.fail('the test needs a cluster');
export const asDb = (db: Database) => db as Db;

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
export const times = <T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(range(count).map(run));
/** Returns keys that sort like their numbers. */
export const keysOf = (count: number, prefix = 'k'): string[] => range(count).map((i) => `${prefix}${10_000 + i}`);

/** Puts all keys in one batch. A string stands for its letters. */
export const fill = (rows: Rows, keys: Iterable<string>, n = 1, expiry: object = {}): Promise<void> =>
  rows.batch(Array.from(keys, (key) => ({ type: 'put', key, value: { n }, ...expiry })));

/** Returns the stored key of a row of `rows`. */
export const rowKeyOf = ({ differs }: Scene, key: string): Uint8Array =>
  storedKey(ROWS[differs('has no indexes') ? 'plain' : 'defined'], key);

/** Writes tables for an ingest, in which each of the stored keys has the row with n = 1. */
export async function tablesOf({ env }: Form, keys: readonly (string | Uint8Array)[]): Promise<string[]> {
  const writer = new TableWriter(env, '/tables', {});
  for (const key of keys) writer.put(key, '{"n":1}');
  return (await writer.finish()).map(({ file }) => file);
}

export const show = (rows: readonly { key: string; value: Row }[]): string =>
  rows.map(({ key, value }) => `${key}=${value.n}`).join(' ');
/** Returns all rows in the form "a=1 z=2". */
export const contentOf = async (rows: Rows | Txn): Promise<string> => show(await rows.scan().take(10_000));

export async function increment(txn: Txn, key: string): Promise<void> {
  txn.put(key, { n: ((await txn.get(key))?.n ?? 0) + 1 });
}

/** Returns a watch that has passed a marker, because a new watch of a cluster may also deliver some earlier writes. */
export async function watchFromNow(
  { rows, nowMs }: Scene,
  range?: { gte: string },
): Promise<ReturnType<Rows['watch']>> {
  const [watch, key] = [rows.watch(range), `marker ${nowMs()}`];
  await fill(rows, [key]);
  for (;;) {
    const change = (await watch.next()).value!;
    if (change.type === 'put' && change.key === key) return watch;
  }
}

/** Resolves to "ok", or to the code and the outcome of the failure. */
export const endOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: unknown) => {
      const { code, message, outcome } = error as Partial<NokvError>;
      return `${code ?? message} ${outcome}`;
    },
  );
export const CONFLICT = 'NOKV_CONFLICT none';

/**
 * Makes one attempt at a transaction, and runs `meanwhile` between its function and its commit. Returns the `endOf` the
 * attempt.
 */
export function attempt(
  rows: Rows,
  body: (txn: Txn) => unknown,
  meanwhile: () => Promise<unknown>,
  options: object = {},
): Promise<string> {
  const run = async (txn: Txn): Promise<void> => {
    await body(txn);
    await meanwhile();
  };
  return endOf(rows.transaction(run, { retries: 0, ...options }));
}

/** Intercepts the requests to the stores of a cluster, but not those of PD to its own region. */
export const interceptStores: typeof intercept = (interceptor) =>
  intercept((call, handle, regionId) => (regionId === PD_REGION ? handle() : interceptor(call, handle, regionId)));
export const isWrite = ({ kind }: { kind: string }): boolean => kind === 'write' || kind === 'prewrite';

/** Repeats `step` until the promise settles, and returns the number of steps. */
export async function during(work: Promise<unknown>, step: () => Promise<unknown>): Promise<number> {
  let [isSettled, steps] = [false, 0];
  void endOf(work).then(() => (isSettled = true));
  for (; !isSettled; steps++) await step();
  await work;
  return steps;
}
