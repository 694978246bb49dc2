/** Fills embedded databases and migrates them into a cluster, with the code of `nokv migrate`. */
import { drawPeerId } from '../../base/cluster-ids.js';
import { type Env, SILENT_LOG } from '../../base/env.js';
import type { Prng } from '../../base/prng.js';
import { type Db, openDb } from '../../engine/db.js';
import { readMode } from '../../engine/files/mode-file.js';
import type { FamilyName } from '../../engine/options.js';
import { initWorkdir, rollBackWorkdir } from '../../migrate/migrate-workdir.js';
import { CLUSTER_ID, decodeValue, encodeValue, ENGINE, FAMILIES, rowsOf, WORKDIR } from './rows.js';
import type { SimDatabase, SimMigration } from '../program.js';

const WRITES_MAX = 300;
const TTL_MS_MAX = 60_000;
/** The number of keys besides the registers. */
const OTHER_KEYS = 50;

export const NOKV_MIGRATION: SimMigration = {
  open: async (env) => databaseOf(await openDb(env, WORKDIR, ENGINE)),
  init: (newEnv) => {
    const env = newEnv();
    const { peerId = drawPeerId(env.random) } = readMode(env.fs, WORKDIR);
    const member = { clusterId: CLUSTER_ID, storeId: 1, regionId: 1, peerId };
    return initWorkdir(quiet(newEnv), WORKDIR, member, ENGINE);
  },
  rollBack: (newEnv) => rollBackWorkdir(quiet(newEnv), WORKDIR),
};

const quiet = (newEnv: () => Env) => (): Env => ({ ...newEnv(), log: SILENT_LOG });

function databaseOf(db: Db): SimDatabase {
  const get = (key: string) => decodeValue(db.get(key));
  const set: SimDatabase['set'] = (key, value) =>
    value === undefined ? db.del(key) : db.put(key, encodeValue(value));
  return {
    get: (key) => Promise.resolve(get(key)),
    set,
    swap: async (key, expected, value) => {
      const isSame = get(key) === expected;
      if (isSame) await set(key, value);
      return isSame;
    },
    fill: (random, keys) => fill(db, random, keys),
    kept: () => rowsOf(db, {}),
    sync: () => db.sync(),
    close: () => db.close(),
  };
}

/** Fills all column families with puts, deletes, range deletes, TTLs, explicit versions and values in the value log. */
async function fill(db: Db, random: Prng, keys: number): Promise<void> {
  const hasVersions = random.chance(1, 2);
  const count = random.below(WRITES_MAX);
  for (let i = 0; i < count; i++) {
    const value = encodeValue(`e.${i}`);
    const columnFamily = FAMILIES[random.below(3)] as FamilyName;
    const isDeleted = random.chance(1, 6);
    if (random.chance(1, 4)) {
      const key = `k${random.below(keys)}`;
      await (isDeleted ? db.del(key) : db.put(key, value));
    } else if (hasVersions && random.chance(1, 4)) {
      // Writes with explicit versions use separate keys, because a program must not mix both kinds of writes on one key.
      const key = `v${random.below(OTHER_KEYS)}`;
      const options = { columnFamily, version: 1 + random.below(1000) };
      await (isDeleted ? db.del(key, options) : db.put(key, value, options));
    } else {
      const key = `m${random.below(OTHER_KEYS)}`;
      const expiry = random.chance(1, 5) ? { ttlMs: 1 + random.below(TTL_MS_MAX) } : {};
      await (isDeleted
        ? db.del(key, { columnFamily })
        : db.put(key, value, { columnFamily, ...expiry }));
    }
    const [start, end] = random.chance(1, 2) ? ['m1', 'm3'] : ['k1', 'k3'];
    if (random.chance(1, 60)) await db.deleteRange(start, end, { columnFamily });
    if (random.chance(1, 80)) await db.flush();
  }
}
