/**
 * The applications of the rotation run. Each kind of login has a client that stays connected and one that reconnects
 * for every round, because an open connection alone would hide a node that refuses new ones. No application repeats a
 * failed call.
 */

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { PREFIX } from './testbed.mjs';

const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const STORES = HOSTS.map((host) => `${host}:20170`);
const PAUSE_MS = { kept: 20, fresh: 250 };

const connect = (options) =>
  createRequire(`${PREFIX}/lib/node_modules/`)('nokv/client').connect(STORES, {
    valueEncoding: 'utf8',
    ...options,
  });

/** Each round increments two counters in different regions, and so detects a lost or a repeated write. */
function nativeApplication(options) {
  return {
    open: () => connect(options),
    close: (db) => db.close(),
    async round(db, name, count) {
      const keys = [`orders/a/${name}`, `orders/z/${name}`];
      await db.transaction(async (txn) => {
        for (const key of keys) txn.put(key, String(Number((await txn.get(key)) ?? 0) + 1));
      });
      assert.deepEqual(await db.getMany(keys), [`${count + 1}`, `${count + 1}`]);
    },
  };
}

function redisApplication(tls, password) {
  let opened = 0;
  return {
    async open() {
      const host = HOSTS[opened++ % HOSTS.length];
      const redis = new Redis({
        host,
        port: 6380,
        password,
        tls: { ...tls },
        lazyConnect: true,
        retryStrategy: () => null,
      });
      await redis.connect();
      return redis;
    },
    close: (redis) => redis.quit(),
    round: async (redis, name, count) => assert.equal(await redis.incr(name), count + 1),
  };
}

export async function startLoad({ tls, passwordFile, secretFile, redisPassword }) {
  const applications = {
    password: nativeApplication({ tls, user: 'shop', passwordFile }),
    certificate: nativeApplication({ tls }),
    secret: nativeApplication({ tls, secretFile }),
    redis: redisApplication(tls, redisPassword),
  };
  const rounds = {};
  let isRunning = true;
  const loop = async (name, { open, round, close }, mode) => {
    let client;
    for (rounds[name] = 0; isRunning; rounds[name]++) {
      client ??= await open();
      await round(client, name, rounds[name]);
      if (mode === 'fresh') await close(client).then(() => (client = undefined));
      await pause(PAUSE_MS[mode]);
    }
    if (client !== undefined) await close(client);
  };
  let failure;
  const loops = Object.entries(applications).flatMap(([kind, application]) =>
    Object.keys(PAUSE_MS).map((mode) =>
      loop(`${kind}-${mode}`, application, mode).catch((cause) => {
        failure ??= new Error(`A call of ${kind}-${mode} has failed: ${cause.stack}`);
      }),
    ),
  );
  /** Waits until every application has begun and finished a round. Rejects if any call has failed. */
  const progress = async () => {
    const before = { ...rounds };
    while (!failure && Object.keys(rounds).some((name) => rounds[name] < before[name] + 2)) await pause(50);
    if (failure) throw failure;
  };
  await progress();
  return {
    progress,
    async finish() {
      await progress();
      isRunning = false;
      await Promise.all(loops);
      if (failure) throw failure;
      return rounds;
    },
    mustRefuse: (options, reason) => assert.rejects(connect({ tls, timeoutMs: 3000, ...options }), reason),
  };
}
