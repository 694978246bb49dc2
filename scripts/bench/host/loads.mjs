/**
 * The loads of bench:host. `request` takes the database, the number of the request, and a function that opens another
 * database.
 */

import { randomBytes } from 'node:crypto';

const NOISE = randomBytes(1 << 16).toString('base64');

const below = (n) => Math.floor(Math.random() * n);

function text(bytes) {
  const start = below(NOISE.length - bytes);
  return NOISE.slice(start, start + bytes);
}

/** This load fills more than one memtable of the default size. */
const rows = {
  rate: 12_000,
  seconds: 4.5,
  async request(db) {
    const key = `session:${below(20_000)}`;
    await db.get(key);
    await db.put(key, text(1900));
  },
};

export const LOADS = {
  rows,
  watched: { ...rows, beside: 'watch' },
  followed: { ...rows, beside: 'follower' },
  'backed-up': { ...rows, beside: 'backups' },
  cache: { rate: 1500, seconds: 3, request: (db) => db.put(`page:${below(200)}`, text(16_384)) },
  orders: {
    rate: 500,
    seconds: 2,
    isDurable: true,
    request: (db, i) => db.put(`order:${i}`, text(i % 100 === 99 ? 4096 : 300)),
  },
  tenants: {
    rate: 2,
    seconds: 2,
    request: async (_, i, open) => (await open(`tenant-${i}`)).put('name', text(100)),
  },
};
