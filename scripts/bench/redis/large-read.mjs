/** Measures how long an unrelated GET waits beside an HGETALL of a large hash. A target is as in loads.mjs. */

import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';

export const LARGE_FIELDS = 100_000;
const FIELDS_PER_CALL = 2000;
const KEY = 'large:hash';
const UNRELATED = 'large:unrelated';
const END = '+PONG\r\n';

async function fill(client) {
  for (let done = await client.hlen(KEY); done < LARGE_FIELDS; done += FIELDS_PER_CALL) {
    const fields = Array.from({ length: FIELDS_PER_CALL }, (_, i) => [`field:${done + i}`, `value:${i}`]);
    await client.hset(KEY, fields.flat());
  }
}

/** Uses a bare socket, because parsing the reply in this process would delay the GETs that it measures. */
async function readAll(port) {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  await once(socket, 'connect');
  socket.write(`HGETALL ${KEY}\r\nPING\r\n`);
  let [start, tail] = ['', ''];
  for await (const chunk of socket) {
    if (start.length < 200) start += chunk.slice(0, 200);
    tail = (tail + chunk.slice(-END.length)).slice(-END.length);
    if (tail === END) break;
  }
  if (tail !== END || !start.startsWith(`*${2 * LARGE_FIELDS}\r\n`)) {
    throw new Error(`HGETALL has answered ${JSON.stringify(start.slice(0, 200))}`);
  }
}

/** Sends the HGETALL to each port in turn, and GETs to all ports. Returns the longest wait of a GET in milliseconds. */
export async function longestWait({ ports }) {
  const clients = ports.map((port) => new Redis(port, '127.0.0.1', { retryStrategy: null }));
  try {
    await fill(clients[0]);
    await Promise.all(clients.map((client) => client.get(UNRELATED)));
    let [longestMs, isOver] = [0, false];
    const poll = async (client) => {
      for (; !isOver; await pause(1)) {
        const startMs = performance.now();
        await client.get(UNRELATED);
        longestMs = Math.max(longestMs, performance.now() - startMs);
      }
    };
    const read = async () => {
      for (const port of ports) await readAll(port);
    };
    await Promise.all([...clients.map(poll), read().finally(() => (isOver = true))]);
    return longestMs;
  } finally {
    for (const client of clients) client.disconnect();
  }
}
