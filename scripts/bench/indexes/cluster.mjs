/**
 * The cluster part of bench:indexes. Rounds of puts with and without indexes alternate, and `check` verifies the
 * indexes at the end.
 */

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { register } from 'tsx/esm/api';
import { ROOT } from '../../lib/nokv.mjs';
import { median } from '../../lib/rounds.mjs';
import { below, randomOf } from '../app-reads/data-sets.mjs';
import { collectionsOf, keyOf, userOf } from './users.mjs';

register();
const { withCluster } = await import('../../lib/cluster.ts');
const { collectionPrefix } = await import('../../../src/library/encoding/collection-prefix.ts');
const { ENTRIES_NAME, META_NAME, ROWS_NAME } = await import('../../../src/library/indexes/format/layout.ts');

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

const KINDS = ['indexed', 'plain'];

/**
 * Lets the builds and the kinds of put take turns. Returns the rates and the failures of each. The first round is left
 * out of the rates, because it compiles the code. Its failures count.
 */
async function measure(builds, { clients, keyFor }, { rounds, seconds }) {
  const results = builds.map(() => ({
    indexed: { rates: [], failed: 0 },
    plain: { rates: [], failed: 0 },
  }));
  const turns = KINDS.flatMap((kind) => builds.map((_, build) => ({ kind, build })));
  for (let round = 0; round <= rounds; round++) {
    for (const { kind, build } of round % 2 === 0 ? turns : turns.toReversed()) {
      const collections = builds[build].slice(0, clients).map((handle) => handle[kind]);
      const { rate, failed } = await runRound(collections, keyFor, seconds);
      if (round > 0) results[build][kind].rates.push(rate);
      results[build][kind].failed += failed;
    }
  }
  return results;
}

const ratioOf = (one, other) => median(one.rates.map((rate, i) => rate / other.rates[i]));

function figuresOf([{ indexed, plain }, baseline]) {
  return {
    'indexed puts/s': median(indexed.rates),
    'plain puts/s': median(plain.rates),
    'indexed / plain': ratioOf(indexed, plain),
    'indexed failed': indexed.failed,
    'plain failed': plain.failed,
    ...(baseline && {
      'indexed / baseline': ratioOf(indexed, baseline.indexed),
      'plain / baseline': ratioOf(plain, baseline.plain),
      'baseline failed': baseline.indexed.failed + baseline.plain.failed,
    }),
  };
}

/** Starts a cluster of the checkout `build`, and calls `use` with the collections of each of its clients. */
async function withCollections(build, { regions, port }, use) {
  const { connect } = await import(pathToFileURL(join(build, 'dist/client/index.js')).href);
  const parts = regions === 1 ? [] : [`${ENTRIES_NAME}2`, ROWS_NAME, META_NAME];
  const users = collectionPrefix(new Uint8Array(0), 'users');
  const splitKeys = parts.map((part) => collectionPrefix(users, part));
  return withCluster({ build, splitKeys, port, pdFlags: ['--no-balance'] }, async ({ addresses }) => {
    const clients = await Promise.all(Array.from({ length: CLIENTS }, () => connect(addresses)));
    try {
      const handles = [];
      for (const client of clients) handles.push(await collectionsOf(client));
      const result = await use(handles);
      const found = await handles[0].indexed.check();
      if (!found.isConsistent) throw new Error(`The indexes are wrong: ${JSON.stringify(found)}`);
      return result;
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  });
}

/**
 * Returns a row of figures for each workload. A baseline gets a cluster of its own, which is idle while the other one
 * is measured.
 */
export function measureCluster(settings) {
  async function tableOf(...builds) {
    const table = {};
    for (const [name, workload] of Object.entries(WORKLOADS)) {
      table[name] = figuresOf(await measure(builds, workload, settings));
    }
    return table;
  }
  const { baseline } = settings;
  return withCollections(ROOT, settings, (own) =>
    baseline === undefined ? tableOf(own) : withCollections(baseline, settings, (other) => tableOf(own, other)),
  );
}
