/**
 * A client that watches a range of the shared rows. It must get every write once and in order, also when it resumes
 * from a token.
 */

import { hasCode } from '../../../base/errors.js';
import type { ClusterWatch, DeleteChange, PutChange } from '../../../library/client/index.js';
import type { RowWrite } from '../check/row-history.js';
import type { Actor } from '../run.js';
import { Violation } from '../violation.js';
import { ROWS } from '../workloads/keys.js';
import { decodeValue } from '../workloads/values.js';
import { PATIENT_MS, type ApiRun } from './api-run.js';
import { boundsOf } from './row-reader.js';

/** Sorts after all rows. The watcher writes it last, and has seen everything when it sees this row. */
const END_KEY = 'row~';

export function startWatcher(api: ApiRun): void {
  api.run.startUser('watcher', (actor) => watch(api, actor));
}

async function watch(api: ApiRun, actor: Actor): Promise<void> {
  const { env, random } = actor;
  const db = await api.connect(actor, PATIENT_MS);
  const keys = ROWS.slice(random.below(ROWS.length / 2));
  const range = boundsOf([...keys, END_KEY]);
  let feed = new Feed(api, keys);
  let changes: ClusterWatch = db.watch(range);
  const following = async (): Promise<void> => {
    for (;;) {
      try {
        for await (const change of changes) {
          if (change.type === 'deleteRange') throw new Violation('watch', 'a cluster sent a range delete');
          if (new TextDecoder().decode(change.key) === END_KEY) return;
          feed.add(change);
          if (random.chance(1, 30)) break;
        }
        const after = changes.token;
        if (after === undefined) throw new Violation('watch', 'a watch ended without a token');
        await env.clock.sleep(random.below(1000));
        changes = db.watch({ ...range, after });
      } catch (error) {
        if (!hasCode(error, 'NOKV_HISTORY_GONE') || !api.hasShortHistory) throw error;
        feed = new Feed(api, keys);
        changes = db.watch(range);
      }
    }
  };
  let hasEnded = false;
  let endFrom = Infinity;
  const ending = async (): Promise<void> => {
    while (!api.isOver) await env.clock.sleep(500);
    endFrom = api.rows.now();
    // A watch that had to start again can miss one write of the last row, but not all.
    while (!hasEnded) {
      await api.insist(actor, () => db.put(END_KEY, ''));
      await env.clock.sleep(500);
    }
  };
  await Promise.all([following().then(() => (hasEnded = true)), ending()]);
  feed.mustBeComplete(endFrom);
  await (random.chance(1, 2) ? changes.return() : changes[Symbol.asyncDispose]());
  await db.close();
}

/** The changes that a watcher has received since it began. */
class Feed {
  readonly #api: ApiRun;
  readonly #from: number;
  /** The puts of each row, in the order of their arrival. */
  readonly #puts: ReadonlyMap<string, RowWrite[]>;
  readonly #deletes = new Map<string, number>();

  constructor(api: ApiRun, keys: readonly string[]) {
    this.#api = api;
    this.#from = api.rows.now();
    this.#puts = new Map(keys.map((key) => [key, []]));
  }

  /** @throws Violation */
  add(change: PutChange | DeleteChange): void {
    const { rows, run } = this.#api;
    const key = new TextDecoder().decode(change.key);
    const puts = this.#puts.get(key);
    if (puts === undefined) throw new Violation('watch', `${key} is not in the watched range`);
    run.counts.changes++;
    if (change.type !== 'put') {
      const count = (this.#deletes.get(key) ?? 0) + 1;
      this.#deletes.set(key, count);
      const sent = rows.possibleWrites(key).filter((write) => write.rows.has(key));
      if (count <= sent.filter((write) => write.rows.get(key) === undefined).length) return;
      throw new Violation('watch', `the watcher got more deletes of ${key} than were sent`);
    }
    const value = decodeValue(change.value) ?? '';
    const write = rows.writeOf('the watcher', key, value);
    if (puts.some((earlier) => earlier === write || write.visibleBy < earlier.begin)) {
      throw new Violation('watch', `the watcher got ${key}=${value} twice or out of order`);
    }
    puts.push(write);
  }

  /** Every put between the start of the watch and `to` must have arrived. @throws Violation */
  mustBeComplete(to: number): void {
    for (const [key, puts] of this.#puts) {
      const writes = this.#api.rows.possibleWrites(key);
      for (const write of writes) {
        const value = write.rows.get(key);
        if (value === undefined || write.begin < this.#from || write.visibleBy > to) continue;
        // Concurrent writes of a row can share one entry, and then only the last one is a change.
        const isConcurrent = (other: RowWrite): boolean =>
          other !== write && other.begin < write.visibleBy && write.begin < other.visibleBy;
        if (puts.includes(write) || writes.some(isConcurrent)) continue;
        throw new Violation('watch', `the watcher missed ${key}=${value}`);
      }
    }
  }
}
