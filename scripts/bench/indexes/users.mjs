/**
 * The rows and the collections of bench:indexes. A row is a pure function of its number, so all processes agree on it.
 */

import { below, randomOf } from '../app-reads/data-sets.mjs';

export const PAGE_ROWS = 20;
const TAGS = 150;
export const CITIES = ['London', 'Paris', 'Zürich', 'Lagos', 'Lima'];

/** The strings are flat, as if they came from a request. */
const flat = (value) => JSON.parse(JSON.stringify(value));

export const keyOf = (i) => flat(`user:${String(i).padStart(8, '0')}`);

/**
 * No two numbers share an address or a date, so a put of a new number changes both indexes. Both fields are scattered.
 */
export function userOf(serial) {
  const random = randomOf(serial);
  const scattered = Math.imul(serial, 0x9e3779b1) >>> 0;
  return flat({
    email: `${scattered.toString(36)}@example.com`,
    name: `User ${serial}`,
    address: {
      city: CITIES[below(random, CITIES.length)],
      street: `${below(random, 200)} High St`,
    },
    joined: 1_760_000_000_000 + scattered,
    visits: below(random, 500),
    active: random() < 0.8,
  });
}

/** Returns a user with up to three different tags. */
export function taggedOf(serial) {
  const random = randomOf(~serial);
  const tags = new Set([0, 1, 2].map(() => `tag${below(random, TAGS)}`));
  return flat({ ...userOf(serial), tags: [...tags] });
}

/** Declares the collections in an embedded database or a cluster. The defined one has the default encodings. */
export async function collectionsOf(db) {
  const indexed = await db.define('users');
  return {
    indexed,
    plain: db.collection('plain', { keyEncoding: 'utf8', valueEncoding: 'json' }),
    byEmail: await indexed.index('email', { fields: ['email'], unique: true }),
    byCity: await indexed.index('city', { fields: ['address.city', 'joined'] }),
  };
}
