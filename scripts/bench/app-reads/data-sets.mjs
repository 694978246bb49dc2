/** The rows of bench:app-reads. Each is a pure function of its number, so all processes agree on them. */

import { readFileSync } from 'node:fs';
import { MIB } from './engines.mjs';

/** Returns a generator of numbers in [0, 1). */
export function randomOf(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b1) | 0;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

export const below = (random, bound) => Math.floor(random() * bound);
/** Prefers the first items. */
const pick = (random, list) => list[Math.floor(random() ** 3 * list.length)];
const listOf = (length, make) => Array.from({ length }, make);

const SYLLABLES = 'ba co de fi gu ha in jo ka le mi no or pa qu re st ti un ve wa er ing tion al en ar th'.split(' ');
const spelling = randomOf(1);
const WORDS = listOf(3000, () =>
  listOf(2 + below(spelling, 3), () => SYLLABLES[below(spelling, SYLLABLES.length)]).join(''),
);
const CITIES = [...WORDS.slice(100, 130), 'Zürich', 'São Paulo', '東京', ...WORDS.slice(130, 150)];

const words = (random, count) => listOf(count, () => pick(random, WORDS)).join(' ');
const hex = (random) =>
  below(random, 2 ** 32)
    .toString(16)
    .padStart(8, '0');
const email = (random) => `${pick(random, WORDS)}.${pick(random, WORDS)}@example.com`;
const time = (random) => 1_760_000_000_000 + below(random, 1e10);

function login(id) {
  const random = randomOf(id);
  return {
    id,
    user: email(random),
    role: pick(random, ['member', 'guest', 'editor', 'admin']),
    token: hex(random) + hex(random),
    seenAt: time(random),
    visits: below(random, 500),
    active: random() < 0.8,
    locale: pick(random, ['en-US', 'de-DE', 'fr-FR', 'ja-JP']),
  };
}

function item(random) {
  return {
    sku: `SKU-${Math.floor(random() ** 2 * 90_000) + 10_000}`,
    title: words(random, 2 + below(random, 4)),
    quantity: 1 + Math.floor(random() ** 3 * 5),
    price: below(random, 20_000) / 100,
  };
}

function order(id) {
  const random = randomOf(id);
  const row = {
    id,
    user: email(random),
    status: pick(random, ['delivered', 'shipped', 'paid', 'cancelled']),
    createdAt: new Date(time(random)).toISOString(),
    payment: `pi_${hex(random)}${hex(random)}`,
    address: {
      name: words(random, 2),
      street: `${1 + below(random, 200)} ${words(random, 2)}`,
      city: pick(random, CITIES),
      zip: String(10_000 + below(random, 89_999)),
    },
    items: listOf(1 + Math.floor(random() ** 2 * 12), () => item(random)),
    tags: listOf(below(random, 4), () => pick(random, WORDS)),
    gift: random() < 0.1,
  };
  if (random() < 0.3) row.coupon = pick(random, WORDS).toUpperCase();
  if (random() < 0.5) row.note = words(random, 5 + below(random, 45)) + (random() < 0.2 ? '\n"Thanks"' : '');
  return row;
}

/** Repeats the objects of a file. A reader uses the first property that the first object has. */
function fileRows(path, cacheMib) {
  const bytes = readFileSync(path);
  const lines = bytes.toString().split(/\r?\n/).filter(Boolean);
  const [field] = Object.keys(JSON.parse(lines[0]));
  return {
    count: Math.round((lines.length * 2.3 * cacheMib * MIB) / bytes.length),
    rowOf: (i) => JSON.parse(lines[i % lines.length]),
    weigh: (row) => String(row[field]).length,
    work: 0.3,
  };
}

/**
 * Returns a data set of about twice the size of the cache. `weigh` uses a row, and `work` scales the operations of a
 * round.
 */
export function dataSetOf(name, cacheMib) {
  const weigh = (row) => row.id + row.user.length;
  if (name === 'logins') return { count: 10_000 * cacheMib, rowOf: login, weigh, work: 1 };
  if (name === 'orders') return { count: 3000 * cacheMib, rowOf: order, weigh, work: 0.3 };
  return fileRows(name, cacheMib);
}

/** Returns a function that draws row numbers as YCSB's scrambled zipfian generator does. */
export function zipfianOf(count) {
  const theta = 0.99;
  const second = 1 + 2 ** -theta;
  let zeta = 0;
  for (let i = 1; i <= count; i++) zeta += i ** -theta;
  const eta = (1 - (2 / count) ** (1 - theta)) / (1 - second / zeta);
  const rankOf = (u) =>
    u * zeta < second
      ? Math.floor(Math.min(1, u * zeta))
      : Math.floor(count * (eta * u - eta + 1) ** (1 / (1 - theta)));
  return (random) => ((rankOf(random()) + 1) * 1_000_003) % count;
}
