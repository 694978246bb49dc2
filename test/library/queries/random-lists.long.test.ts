/**
 * Compares the pages, counts and live states of random queries with list-model.ts, while two programs write.
 * The queries read a database, a plain collection, a defined collection and its indexes. Owners and leaders die
 * meanwhile.
 */

import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { encodeOrdered } from '../../../src/library/encoding/ordered.js';
import type { Database, DatabaseTransaction } from '../../../src/library/types/database.js';
import {
  ClusterForm,
  type Form,
  type FormName,
  startClusterForm,
  startEmbedded,
  storedKey,
} from '../../conformance/forms.js';
import { seeds } from '../../support/depth.js';
import { FollowedList, type Version } from './followed-list.js';
import {
  compare,
  entriesOf,
  hasGap,
  type Entry,
  INDEXES,
  type IndexShape,
  isMatch,
  KEYS,
  matchesOf,
  optionsOf,
  pick,
  plain,
  type Query,
  randomQuery,
  randomTicket,
  type Row,
  type Rows,
  some,
  type Ticket,
} from './list-model.js';

const STEPS = 40;
const LISTS = 12;
/** The simulated time in which a list must catch up. It covers a failover. */
const CATCH_UP_MS = 30_000;
const OUTAGE_MS = 12_000;

interface Result {
  readonly rows: Row[];
  readonly cursor: string | undefined;
  readonly examined: number;
}
/** The calls that databases, collections and indexes share, without the types of their bounds. */
interface Source {
  find(options: object): Promise<Result>;
  page(options: object): Result | Promise<Result>;
  count(options: object): Promise<number>;
  live(options: object): AsyncIterable<Result>;
}
type Table = Database<string, Ticket>;
type Kind = 'database' | 'collection' | 'defined';
type Write = readonly [key: string, value: Ticket | undefined];
type Encodings = { readonly keyEncoding: 'utf8'; readonly valueEncoding: 'json' | 'msgpack' };

/** One program's handles of the table under test. */
async function handlesOf(db: Database, kind: Kind, encodings: Encodings) {
  const indexes = new Map<IndexShape | undefined, unknown>();
  const defined = kind === 'defined' ? await db.define('tickets', encodings) : undefined;
  if (defined) {
    for (const shape of INDEXES) indexes.set(shape, await defined.index(shape.fields.join(), shape as never));
  }
  const table = (defined ?? (kind === 'database' ? db : db.collection('plain'))) as unknown as Table;
  return {
    db,
    table,
    defined,
    sourceOf: ({ index }: Query) => (indexes.get(index) ?? table) as Source,
    /** The rows of a transaction that was started on `table`. */
    sourceIn: (txn: object, { index }: Query) =>
      (index ? (txn as DatabaseTransaction).in(indexes.get(index) as never) : txn) as Source,
  };
}
type Handles = Awaited<ReturnType<typeof handlesOf>>;

const applied = (rows: Rows, writes: readonly Write[]): Rows =>
  new Map([...new Map([...rows, ...writes])].filter((row): row is [string, Ticket] => row[1] !== undefined));

class Run {
  /** The number of live states that the run has checked. */
  states = 0;
  readonly #form: Form;
  readonly #random: Prng;
  readonly #kind: Kind;
  readonly #encodings: Encodings;
  readonly #history: Version[] = [{ rows: new Map() }];
  readonly #lists: FollowedList[] = [];
  /** The program that reads. It survives every failover. */
  #reader!: Handles;
  #other!: Handles;

  constructor(form: Form, random: Prng, kind: Kind, encodings: Encodings) {
    [this.#form, this.#random, this.#kind, this.#encodings] = [form, random, kind, encodings];
  }

  async play(steps: number): Promise<void> {
    const random = this.#random;
    this.#reader = await handlesOf(this.#form.db, this.#kind, this.#encodings);
    this.#other = await handlesOf(this.#form.other, this.#kind, this.#encodings);
    await this.refill();
    const rare = ['failOver', 'expire', 'outage', 'clear', 'rebuild', 'expire', 'failOver'] as const;
    for (let step = 0; step < steps; step++) {
      while (this.#lists.length < LISTS) this.#follow();
      // The rare steps take turns, so that every seed has each of them.
      if (step % 4 === 3) await this[rare[(step >> 2) % rare.length]!]();
      else await this[pick(random, ['writes', 'writes', 'flicker', 'read', 'read'] as const)]();
      await this.#catchUp();
      await this.#end(random.below(LISTS));
    }
    while (this.#lists.length > 0) await this.#end(0);
  }

  get #rows(): Rows {
    return this.#history.at(-1)!.rows;
  }

  get #writer(): Handles {
    return this.#random.chance(1, 3) ? this.#reader : this.#other;
  }

  #query(): Query {
    return randomQuery(
      this.#random,
      this.#kind === 'defined' ? pick(this.#random, [undefined, ...INDEXES]) : undefined,
    );
  }

  #follow(): void {
    const [query, random] = [this.#query(), this.#random];
    const pauseMs = random.chance(1, 4) ? random.below(200) : 0;
    const live = (signal: AbortSignal) => this.#reader.sourceOf(query).live({ signal, ...optionsOf(query) });
    this.#lists.push(new FollowedList(query, this.#history, live, () => pauseMs > 0 && this.#form.advance(pauseMs)));
  }

  async #end(at: number): Promise<void> {
    const [list] = this.#lists.splice(at, 1);
    await list!.end();
    this.states += list!.states;
  }

  /** Nothing is written meanwhile, so a list that has missed a change stays stale. */
  async #catchUp(): Promise<void> {
    // A list can equal the newest version by chance while it still reads an older one.
    await this.#form.advance(20);
    for (let ms = 5; ms < CATCH_UP_MS && !this.#lists.every((list) => list.isDone); ms *= 2) {
      await this.#form.advance(ms);
    }
    for (const list of this.#lists) list.expectNewest();
  }

  /** Returns a write as it reads back. */
  #stored([key, value]: Write): Write {
    const isJson = this.#encodings.valueEncoding === 'json';
    return [key, value && isJson ? (JSON.parse(JSON.stringify(value)) as Ticket) : value];
  }

  /** A write deletes a row, replaces it, changes only what the filters test, or stores the same value again. */
  #randomWrite(key = pick(this.#random, KEYS)): Write {
    const [random, old] = [this.#random, this.#rows.get(key)];
    const fresh = randomTicket(random, key);
    return [key, pick(random, [undefined, fresh, fresh, fresh, old && { ...old, score: fresh.score }, old])];
  }

  async #write(writes: readonly Write[], { table } = this.#writer, expiry: object = {}): Promise<void> {
    this.#history.push({
      rows: applied(
        this.#rows,
        writes.map((write) => this.#stored(write)),
      ),
    });
    if (this.#random.chance(1, 4)) {
      return table.transaction((txn) => {
        for (const [key, value] of writes) {
          if (value) txn.put(key, value, expiry);
          else txn.del(key);
        }
      });
    }
    await table.batch(
      writes.map(([key, value]) => (value ? { type: 'put', key, value, ...expiry } : { type: 'del', key })),
    );
  }

  refill(): Promise<void> {
    return this.#write(KEYS.filter((key) => !this.#rows.has(key)).map((key) => this.#randomWrite(key)));
  }

  async writes(writer?: Handles): Promise<void> {
    for (let i = this.#random.below(5); i >= 0; i--) {
      await this.#write(
        some(this.#random, 1, 4, () => this.#randomWrite()),
        writer,
      );
      if (this.#random.chance(1, 2)) await this.#form.advance(this.#random.below(5));
    }
  }

  /** Some rows change and are deleted at once, so the delete meets the reads that the change has caused. */
  async flicker(): Promise<void> {
    const keys = some(this.#random, 1, 6, () => pick(this.#random, KEYS));
    await this.#write(keys.map((key) => [key, randomTicket(this.#random, key)]));
    await this.#write(keys.map((key) => [key, undefined]));
    await this.#catchUp();
    await this.refill();
  }

  /**
   * Two groups of rows expire one after the other. Half of the rows keep their value, so only their expiry time is new.
   */
  async expire(): Promise<void> {
    const random = this.#random;
    const keys = KEYS.filter(() => random.chance(1, 4));
    const groups = [keys.filter((_, i) => i % 2 === 0), keys.filter((_, i) => i % 2 === 1)];
    for (const [i, group] of groups.entries()) {
      const writes = group.map((key): Write => [
        key,
        (random.chance(1, 2) && this.#rows.get(key)) || randomTicket(random, key),
      ]);
      await this.#write(writes, this.#writer, { ttlMs: 3000 * (i + 1) });
    }
    for (const group of groups) {
      this.#history.push({
        rows: applied(
          this.#rows,
          group.map((key) => [key, undefined]),
        ),
      });
      while (group.length > 0 && (await this.#reader.table.has(group[0]!))) await this.#form.advance(250);
    }
    await this.#catchUp();
    await this.refill();
  }

  async clear(): Promise<void> {
    const [gte, lt] = pick(this.#random, [
      ['a', 'g'],
      ['a1', 'c'],
      ['b', 'e0'],
      ['d', 'g'],
    ] as const);
    const leaving = new Map([...this.#rows].filter(([key]) => compare([key], [gte]) >= 0 && compare([key], [lt]) < 0));
    const rows = new Map([...this.#rows].filter(([key]) => !leaving.has(key)));
    this.#history.push({ rows, leaving }, { rows });
    await this.#writer.table.clear({ gte, lt });
    await this.#catchUp();
    await this.refill();
  }

  async rebuild(): Promise<void> {
    await Promise.all([this.#other.defined?.rebuild(), this.writes(this.#reader)]);
  }

  /** The owner or a leader dies while lists read, and writes and pages follow at once. */
  async failOver(): Promise<void> {
    const form = this.#form;
    await this.writes();
    if (form instanceof ClusterForm) {
      const leaders = form.world.peers.filter((peer) => peer.isLeader);
      form.world.kill(form.world.leader(pick(this.#random, leaders).regionId));
    } else {
      form.failOver();
    }
    await this.#checkPages(this.#query(), this.#reader.sourceOf);
    await this.writes(this.#reader);
    await this.#catchUp();
    if (form instanceof ClusterForm) {
      await form.startNodes();
    } else if (form.other !== form.db) {
      form.other = await form.join();
      this.#other = await handlesOf(form.other, this.#kind, this.#encodings);
    }
  }

  /**
   * All stores are down for longer than the timeout of a read, and the lists that open meanwhile must wait for them.
   */
  async outage(): Promise<void> {
    const form = this.#form;
    await this.writes();
    if (!(form instanceof ClusterForm)) return;
    for (const id of form.world.storeIds) form.world.kill(id);
    await this.#end(0);
    this.#follow();
    await form.advance(OUTAGE_MS);
    await form.startNodes();
  }

  async read(): Promise<void> {
    const { db, table, sourceOf, sourceIn } = this.#reader;
    const write = () => this.#write([this.#randomWrite(), this.#randomWrite()], this.#other);
    const query = this.#query();
    const { filter } = optionsOf(query) as { filter?: unknown };
    expect(await sourceOf(query).count({ ...query.bounds, filter }), JSON.stringify(query)).toBe(
      matchesOf(this.#rows, query).length,
    );
    await this.#checkPages(query, sourceOf, { between: write });
    await this.#checkBoundedPages(this.#query());

    const [snapshot, before] = [await db.snapshot(), this.#rows];
    await this.#checkPages(this.#query(), sourceOf, { rows: before, between: write, snapshot });
    snapshot.close();

    const viewed = this.#rows;
    await table.view((txn) => this.#checkPages(this.#query(), (own) => sourceIn(txn, own), { rows: viewed }));

    const own = some(this.#random, 1, 6, () => this.#randomWrite());
    const rows = applied(
      this.#rows,
      own.map((one) => this.#stored(one)),
    );
    this.#history.push({ rows });
    await table.transaction(async (txn) => {
      for (const [key, value] of own) {
        if (value) txn.put(key, value);
        else txn.del(key);
      }
      await this.#checkPages(this.#query(), (one) => sourceIn(txn, one), { rows });
    });
  }

  /** Each page must continue after the last row of the page before it. Without `rows`, it must show the newest rows. */
  async #checkPages(
    query: Query,
    sourceOf: (query: Query) => Source,
    { rows, between, ...options }: { rows?: Rows; between?: () => Promise<void>; snapshot?: unknown } = {},
  ): Promise<void> {
    const [source, name] = [sourceOf(query), JSON.stringify(query)];
    let [cursor, last]: [string | undefined, Entry | undefined] = [undefined, undefined];
    for (let pages = 0; pages < 6; pages++) {
      const isAfter = ({ position }: Entry) => !last || compare(position, last.position) * (query.reverse ? -1 : 1) > 0;
      const rest = matchesOf(rows ?? this.#rows, query).filter(isAfter);
      // `find` and `page` take each other's cursors.
      const call = query.filter === 'none' && this.#random.chance(1, 3) ? 'page' : 'find';
      const page: Result = await source[call]({ cursor, ...optionsOf(query), ...options });
      expect(plain(page.rows), name).toEqual(plain(rest.slice(0, query.limit)));
      // A full page may have a cursor although no match follows.
      if (rest.length !== query.limit) expect(page.cursor !== undefined, name).toBe(rest.length > query.limit);
      if (page.cursor === undefined) return;
      [cursor, last] = [page.cursor, rest[query.limit - 1]];
      if (this.#random.chance(1, 2)) await between?.();
    }
  }

  /**
   * With `maxRead`, each page holds the matches among the rows that it has examined, and the pages together cover the
   * range.
   */
  async #checkBoundedPages(query: Query): Promise<void> {
    const maxRead = pick(this.#random, [3, 7, 20]);
    const name = JSON.stringify({ maxRead, ...query });
    const rest = entriesOf(this.#rows, query);
    let cursor: string | undefined;
    if (hasGap(this.#rows, query)) {
      // The entries in a gap count as examined, so the model cannot tell where each page ends.
      const found = [];
      do {
        const page: Result = await this.#reader.sourceOf(query).find({ cursor, maxRead, ...optionsOf(query) });
        expect(page.rows.length, name).toBeLessThanOrEqual(query.limit);
        expect(page.examined, name).toBeLessThanOrEqual(maxRead);
        found.push(...plain(page.rows));
        cursor = page.cursor;
      } while (cursor !== undefined);
      expect(found, name).toEqual(plain(matchesOf(this.#rows, query)));
      return;
    }
    do {
      const page = await this.#reader.sourceOf(query).find({ cursor, maxRead, ...optionsOf(query) });
      const matches = rest
        .slice(0, maxRead)
        .filter((entry) => isMatch(query, entry))
        .slice(0, query.limit);
      expect(plain(page.rows), name).toEqual(plain(matches));
      const passed = rest.splice(0, matches.length === query.limit ? rest.indexOf(matches.at(-1)!) + 1 : maxRead);
      expect(page.examined, name).toBeGreaterThanOrEqual(passed.length);
      expect(page.examined, name).toBeLessThanOrEqual(maxRead);
      cursor = page.cursor;
      if (passed.length === 0) expect(cursor, name).toBeUndefined();
    } while (cursor !== undefined);
    expect(
      rest.filter((entry) => isMatch(query, entry)),
      name,
    ).toEqual([]);
  }
}

/** Every table has a region boundary among its rows, and the first two indexes have one among their entries. */
const CUTS = [
  Buffer.from('c1'),
  storedKey(['plain'], 'd'),
  Buffer.concat([storedKey(['tickets', '\0i1']), encodeOrdered(['red', 2])]),
  Buffer.concat([storedKey(['tickets', '\0i2']), encodeOrdered(['ui'])]),
  storedKey(['tickets', '\0r'], 'c1'),
  storedKey(['tickets', '\0z']),
];

async function start(name: FormName, encodings: Encodings): Promise<Form> {
  if (name !== 'a cluster') return startEmbedded(name, { open: encodings as object });
  const form = await startClusterForm({ cuts: CUTS });
  [form.db, form.other] = await form.settled(Promise.all([form.join(encodings), form.join(encodings)]));
  return form;
}

describe.each([
  ['one process', seeds(1, 30)],
  ['a shared handle', seeds(1, 5)],
  ['the owner', seeds(1, 15)],
  ['another member', seeds(1, 15)],
  ['a cluster', seeds(1, 8)],
] as const)('in %s', (name, own) => {
  describe.each(['json', 'msgpack'] as const)('with %s', (valueEncoding) => {
    it.each(own)('lists agree with the model, seed %i', async (seed) => {
      const encodings = { keyEncoding: 'utf8', valueEncoding } as const;
      const form = await start(name, encodings);
      // Each form and encoding draws other numbers from a seed.
      const random = new Prng((seed + crc32(name + valueEncoding)) % 2 ** 32);
      for (const kind of ['database', 'collection', 'defined'] as const) {
        const run = new Run(form, random, kind, encodings);
        await form.settled(run.play(kind === 'defined' ? STEPS : STEPS / 2));
        expect(run.states).toBeGreaterThan(2 * LISTS);
      }
    });
  });
});
