/**
 * Paged scans and counts. A worker writes one row to each of two regions with a batch, and another client then scans or
 * counts. The read must see every batch that was acknowledged before it. Filler rows push the new row past the first
 * page, and make the region grow until it splits by size.
 */

import { Ledger } from './ledger.js';
import type { Client, Db, Load, Workload } from './load.js';
import { check, checkEqual, padded, type Random, range } from './run.js';

export const SCAN_CUT = 'scan/m';
/** The first page of a scan has 100 rows. */
const FILLER_ROWS = 120;
const FILLER = 'x'.repeat(1000);
/** A worker then moves to a new prefix, so that its reads stay short. */
const BATCHES_PER_GROUP = 40;

/** Up to BATCHES_PER_GROUP batches, with their rows under `scan/a/NAME/` and `scan/z/NAME/`. */
class Group {
  batches = 0;
  readonly #first: string;
  readonly #second: string;
  readonly #ledger: Ledger;

  constructor(name: string) {
    this.#first = `scan/a/${name}/`;
    this.#second = `scan/z/${name}/`;
    this.#ledger = new Ledger(`scan group ${name}`);
  }

  async fill(db: Db): Promise<void> {
    const keys = range(FILLER_ROWS).map((i) => `${this.#second}filler/${padded(i, 3)}`);
    await db.batch(keys.map((key) => ({ type: 'put', key, value: FILLER })));
  }

  async write(load: Load, client: Client): Promise<void> {
    this.batches++;
    const id = this.#ledger.begin();
    const keys = [this.#first, this.#second].map((prefix) => `${prefix}row/${padded(id)}`);
    const batch = keys.map((key) => ({ type: 'put', key, value: '' }) as const);
    this.#ledger.end(id, await load.attempt('batches', client, () => client.db.batch(batch)));
  }

  /** Scans the rows of the second region. */
  async scan(db: Pick<Db, 'scan'>): Promise<void> {
    const required = this.#ledger.committed;
    this.#ledger.verify(await idsOf(db.scan({ prefix: this.#second }), FILLER_ROWS), required, 'a scan');
  }

  async count(db: Db): Promise<void> {
    const min = this.#ledger.committed.length;
    const count = (await db.count({ prefix: this.#second })) - FILLER_ROWS;
    const max = this.#ledger.possible;
    check(
      min <= count && count <= max,
      () => `${this.#second}: count shows ${count} batches, expected ${min} to ${max}`,
    );
  }

  /** Scans both regions in one read-only transaction. */
  async view(db: Db): Promise<void> {
    const required = this.#ledger.committed;
    const [first, second] = await db.view(
      async (txn) =>
        [
          await idsOf(txn.scan({ prefix: this.#first }), 0),
          await idsOf(txn.scan({ prefix: this.#second }), FILLER_ROWS),
        ] as const,
    );
    checkEqual(second, first, `the batches under ${this.#second}, compared with those under ${this.#first}`);
    this.#ledger.verify(second, required, 'a read-only transaction');
  }
}

async function idsOf(rows: AsyncIterable<{ key: string }>, fillers: number): Promise<number[]> {
  const keys: string[] = [];
  for await (const { key } of rows) keys.push(key);
  const ids = keys.filter((key) => key.includes('/row/')).map((key) => Number(key.split('/').at(-1)));
  checkEqual(keys.length - ids.length, fillers, `the number of filler rows in the scan from ${keys[0]}`);
  return ids;
}

export type ScanRead = 'scan' | 'count' | 'view';

/** `db` writes the filler rows. `reads` names the kinds of read among which the workers choose. */
export function startScans(load: Load, db: Db, reads: readonly ScanRead[]): Workload {
  const groups: Group[] = [];
  for (const [i, writer] of load.clients.entries()) {
    let group: Group | undefined;
    load.expect('batches', writer);
    load.spawn(async (random: Random) => {
      if (group === undefined || group.batches === BATCHES_PER_GROUP) {
        const fresh = new Group(padded(groups.length, 5));
        groups.push(fresh);
        await load.run.retry('writing filler rows', () => fresh.fill(db));
        group = fresh;
      }
      const current = group;
      await current.write(load, writer);
      const read = random.pick(reads);
      for (const reader of [writer, load.client(i + 1)]) {
        await load.attempt('scans and counts', reader, () => current[read](reader.db));
      }
    });
  }
  return {
    async verify(reader) {
      for (const group of groups) await load.run.retry('the final scan', () => group.view(reader));
    },
  };
}
