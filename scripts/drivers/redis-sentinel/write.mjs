/** The writer for ioredis and node-redis; see writers.mjs. Its first argument names the library. */

import { setTimeout as pause } from 'node:timers/promises';

const [name, ...ports] = process.argv.slice(2);
const sentinels = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const report = (error) => console.error(String(error));

async function connect() {
  if (name === 'ioredis') {
    const { Redis } = await import('ioredis');
    return new Redis({ name: 'mymaster', sentinels }).on('error', report);
  }
  const { createSentinel } = await import('redis');
  const sentinel = createSentinel({ name: 'mymaster', sentinelRootNodes: sentinels });
  await sentinel.on('error', report).connect();
  return sentinel;
}

const client = await connect();
for (let number = 0; ; number++) {
  await client.set(`${name}:${number}`, `${number}`).then(() => console.log(`${number}`), report);
  await pause(50);
}
