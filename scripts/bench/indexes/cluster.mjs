/** The cluster part of bench:indexes. Rounds of puts with and without indexes alternate, and `check` verifies the indexes at the end. */
import { register } from 'tsx/esm/api';
import { connect } from '../../../dist/client/index.js';
import { median } from '../../lib/rounds.mjs';
import { below, randomOf } from '../app-reads/data-sets.mjs';
import { collectionsOf, keyOf, userOf } from './users.mjs';

register();
const { withCluster } = await import('../../lib/cluster.ts');
const { collectionPrefix } = await import('../../../src/encoding/collection-prefix.ts');
const { ENTRIES_NAME, META_NAME, ROWS_NAME } = await import('../../../src/indexes/layout.ts');

const WRITERS = 64;
const CLIENTS = 4;
const OWN_KEYS = 10;
const HOT_KEYS = 100;

const random = randomOf(1);
let serial = 0;

const ownKey = (writer) => keyOf(HOT_KEYS + OWN_KEYS * writer + below(random, OWN_KEYS));
const hotKey = () => keyOf(below(random, HOT_KEYS));
const WORKLOADS = {
  'separate keys, 1 client': { clients: 1, keyFor: ownKey },
  'separate keys, 4 clients': { clients: CLIENTS, keyFor: ownKey },
  '100 hot keys, 1 client': { clients: 1, keyFor: hotKey },
  '100 hot keys, 4 clients': { clients: CLIENTS, keyFor: hotKey },
};

/** Returns the rate of the puts that succeed, and the number of the others. It prints the first error. */
async function runRound(collections, keyFor, seconds) {
  const startMs = performance.now();
  let [done, failed] = [0, 0];
  async function write(_, writer) {
    while (performance.now() - startMs < 1000 * seconds) {
      try {
        await collections[writer % collections.length].put(keyFor(writer), userOf(serial++));
        done++;
      } catch (error) {
        if (failed++ === 0) console.error(`A put has failed with ${error.code}: ${error.message}`);
      }
    }
  }
  await Promise.all(Array.from({ length: WRITERS }, write));
  return { rate: (1000 * done) / (performance.now() - startMs), failed };
}

/** The first round is left out of the rates, because it compiles the code. Its failures count. */
async function measure(handles, keyFor, { rounds, seconds }) {
  const [rates, failed] = [
    { indexed: [], plain: [] },
    { indexed: 0, plain: 0 },
  ];
  for (let round = 0; round <= rounds; round++) {
    for (const kind of round % 2 === 0 ? ['indexed', 'plain'] : ['plain', 'indexed']) {
      const collections = handles.map((handle) => handle[kind]);
      const result = await runRound(collections, keyFor, seconds);
      if (round > 0) rates[kind].push(result.rate);
      failed[kind] += result.failed;
    }
  }
  return {
    'indexed puts/s': median(rates.indexed),
    'plain puts/s': median(rates.plain),
    'indexed / plain': median(rates.indexed.map((rate, i) => rate / rates.plain[i])),
    'indexed failed': failed.indexed,
    'plain failed': failed.plain,
  };
}

/** Starts a cluster, and returns a row of figures for each workload. */
export function measureCluster(settings) {
  const parts = settings.regions === 1 ? [] : [`${ENTRIES_NAME}2`, ROWS_NAME, META_NAME];
  const users = collectionPrefix(new Uint8Array(0), 'users');
  const splitKeys = parts.map((part) => collectionPrefix(users, part));
  const options = { splitKeys, port: settings.port, pdFlags: ['--no-balance'] };
  return withCluster(options, async ({ addresses }) => {
    const clients = await Promise.all(Array.from({ length: CLIENTS }, () => connect(addresses)));
    try {
      const [handles, table] = [[], {}];
      for (const client of clients) handles.push(await collectionsOf(client));
      for (const [name, workload] of Object.entries(WORKLOADS))
        table[name] = await measure(handles.slice(0, workload.clients), workload.keyFor, settings);
      const found = await handles[0].indexed.check();
      if (!found.isConsistent) throw new Error(`The indexes are wrong: ${JSON.stringify(found)}`);
      return table;
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  });
}
