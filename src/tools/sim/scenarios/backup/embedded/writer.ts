/**
 * The writes of the application: batches, ingests, and calls that fail after they may have used up sequence numbers.
 */

import type { Env } from '../../../../../base/env.js';
import type { Prng } from '../../../../../base/prng.js';
import { TableWriter } from '../../../../../engine/external/table-writer.js';
import type { Db } from '../../../../../library/types/embedded.js';
import type { Outcome } from '../../../counts.js';
import { WORKDIR } from '../../../nodes/workdir.js';
import { pick } from '../../../pick.js';
import { isExpected } from '../../../retry.js';
import type { SimRun } from '../../../run.js';
import { encodeValue } from '../../../workloads/values.js';
import { EXTERNAL_TABLES } from '../../../world/encryption.js';
import { insist } from '../backup-host.js';
import type { Application } from './application.js';
import type { Write } from './timeline.js';

type Operation = { type: 'put'; key: string; value: string } | { type: 'del'; key: string };
type Apply = (db: Db, write: Write, env: Env) => Promise<unknown>;

interface WriteOptions {
  readonly mayFail?: boolean;
  /** Runs while the write is in progress. */
  readonly meanwhile?: () => Promise<void>;
}

export const operationsOf = (write: Write): Operation[] =>
  write.map(([key, value]) =>
    value === undefined ? { type: 'del', key } : { type: 'put', key, value: encodeValue(value) },
  );

const applyBatch: Apply = (db, write) => db.batch(operationsOf(write));

/** All methods throw Violation. */
export class ApplicationWriter {
  readonly #run: SimRun;
  readonly #app: Application;
  readonly #random: Prng;
  #tables = 0;

  constructor(run: SimRun, app: Application) {
    this.#run = run;
    this.#app = app;
    this.#random = run.world.random('writer');
  }

  async batches(): Promise<void> {
    for (let left = 1 + this.#random.below(6); left > 0; left--) {
      await this.#write('a batch', 'row/', applyBatch);
      await this.#run.pass(this.#random.below(pick(this.#random, 3, 300)));
    }
  }

  /** Most tables overlap no batch, so that the ingest flushes no memtable. */
  ingest(options?: WriteOptions): Promise<void> {
    const apply: Apply = async (db, write, env) => {
      const writer = new TableWriter(env, `${EXTERNAL_TABLES}-${++this.#tables}`);
      for (const [key, value] of write) {
        if (value === undefined) writer.del(key);
        else writer.put(key, encodeValue(value));
      }
      const files = (await writer.finish()).map(({ file }) => file);
      await db.ingest(files, { move: this.#random.chance(1, 2) });
      this.#run.counts.ingests++;
    };
    return this.#write('an ingest', pick(this.#random, 'row/', 'bulk/', 'bulk/'), apply, options);
  }

  /** The disk refuses the WAL record of a batch or a manifest edit of an ingest, or takes only its first bytes. */
  async failedWrite(): Promise<void> {
    if (!this.#run.plan.faults.includes('full')) return;
    // The fault must not strike a process that is opening the database.
    const { program, db } = await this.#app.instance();
    const isIngest = this.#random.chance(1, 3);
    const fault = this.#app.machine.disk.injectFault({
      op: 'write',
      path: (path) => path.startsWith(WORKDIR) && path.includes(isIngest ? 'MANIFEST' : '.wal'),
      nth: isIngest ? 1 + this.#random.below(3) : 1,
      errno: 'ENOSPC',
      shortBytes: pick(this.#random, 0, 5),
    });
    this.#run.world.note('the disk is full for one write');
    const options = { mayFail: true };
    await (isIngest ? this.ingest(options) : this.#write('a batch', 'row/', applyBatch, options));
    fault.cancel();
    this.#run.counts.fullDisks += fault.hits;
    // If the fault has struck a flush, other calls fail with that error until the flush has been retried.
    if (isIngest) await this.#app.call(program, 'a flush', (env) => insist(env, () => db.flush()));
  }

  async #write(
    what: string,
    prefix: string,
    apply: Apply,
    { mayFail = false, meanwhile }: WriteOptions = {},
  ): Promise<void> {
    const app = this.#app;
    const { program, db } = await app.instance();
    const write = app.timeline.begin(prefix);
    const attempt = async (env: Env): Promise<Outcome> => {
      try {
        await apply(db, write, env);
        return 'done';
      } catch (error) {
        if (mayFail && isExpected(error) && error.outcome === 'none') return 'none';
        throw error;
      }
    };
    const outcome = await app.call(program, what, attempt, meanwhile);
    this.#run.counts.tally(outcome ?? 'unknown');
    if (outcome === 'done') app.timeline.acknowledge();
    else if (outcome === 'none') app.timeline.reject();
  }
}
