/** The shapes on which the `Database` interface must behave alike. The assignments here also check that their types satisfy it. */
import type { Database } from '../../src/api/database.js';
import { openDb } from '../../src/api/open.js';
import { connectWithEnv } from '../../src/client/index.js';
import { collectionPrefix } from '../../src/encoding/collection-prefix.js';
import { newEnv } from '../api/fixture.js';
import { LocalMachine } from '../members/local-machine.js';
import { startCluster, timesOf } from '../simulated-cluster.js';

/** The tests of a shape share its databases, which are emptied before each test. The two may or may not have the same rows. */
export interface Shape {
  readonly bytes: Database;
  readonly db: Database<string, number>;
  /** Lets simulated time pass. */
  readonly advance: (ms: number) => Promise<void>;
  /** Lets simulated time pass until the promise settles. */
  readonly settled: <T>(promise: Promise<T>) => Promise<T>;
}

const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
/** The last cut divides the collection `jobs`. */
const CUTS = [
  ...['b', 'g', 'n', 't'].map((cut) => Buffer.from(cut)),
  Buffer.concat([collectionPrefix(new Uint8Array(0), 'jobs'), Buffer.from('m')]),
];

async function embedded(multiProcess: boolean): Promise<Shape> {
  const env = multiProcess ? new LocalMachine().start().env : newEnv();
  return {
    bytes: await openDb(env, '/bytes', { multiProcess }),
    db: await openDb<string, number>(env, '/typed', { multiProcess, ...ENCODINGS }),
    advance: (ms) => Promise.resolve(env.clock.advance(ms)),
    settled: async (promise) => {
      let isSettled = false;
      const note = (): void => void (isSettled = true);
      promise.then(note, note);
      for (; !isSettled; env.clock.advance(1)) await env.clock.nextTurn();
      return promise;
    },
  };
}

async function cluster(cuts: readonly Uint8Array[]): Promise<Shape> {
  const bounds = [undefined, ...cuts, undefined];
  const regions = bounds
    .slice(1)
    .map((end, i) => ({ regionId: i + 1, start: bounds[i], end, members: [1, 2, 3] }));
  const times = timesOf(500);
  const world = await startCluster({ regions, times });
  const typed = connectWithEnv<string, number>(world.clientEnv(), world.addresses, ENCODINGS);
  return {
    db: await world.settled(typed),
    bytes: await world.connect(),
    advance: (ms) => world.nap(ms),
    settled: (promise) => world.settled(promise),
  };
}

export const SHAPES: readonly (readonly [string, () => Promise<Shape>])[] = [
  ['an embedded database', () => embedded(false)],
  ['a member of a shared database', () => embedded(true)],
  ['a cluster with one region', () => cluster([])],
  ['a cluster with several regions', () => cluster(CUTS)],
];
