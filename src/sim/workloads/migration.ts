/**
 * How the cluster of a run begins that was a database: a program fills a directory on the first machine, then it is migrated in place, and
 * dies on the way again and again; at times it is served for a moment, goes back, is used as a database once more, and migrated anew.
 */
import type { Env } from '../../base/env.js';
import type { Prng } from '../../base/prng.js';
import type { Counts } from '../counts.js';
import type { Death, Machine } from '../world/machine.js';
import type { ClusterProgram, KeptRow, SimDatabase, SimMigration } from '../program.js';
import { Violation } from '../violation.js';

export interface MigrationHost {
  readonly machine: Machine;
  /** Of the store that it becomes. */
  readonly address: string;
  readonly keys: number;
  readonly program: ClusterProgram;
  readonly counts: Counts;
  readonly random: Prng;
  readonly note: (text: string) => void;
  /** Lets time pass until it is so, and no longer than everything takes. @throws Violation */
  readonly pass: (isDone: () => boolean) => Promise<void>;
  /** What a new database holds is where the history begins. */
  readonly begin: (database: SimDatabase) => Promise<void>;
  /** Reads and writes every register. */
  readonly use: (database: SimDatabase) => Promise<void>;
  readonly fail: (violation: Violation) => void;
  /** Every register can be read and written in the cluster. */
  readonly mustWork: (what: string) => Promise<void>;
}

const DEATHS_MAX = 5;
/** Calls of the disk before a death: at the first ones, or anywhere. */
const CALLS_MAX = [5, 30, 150, 400];

export class Migration {
  readonly #host: MigrationHost;
  readonly #steps: SimMigration;

  constructor(host: MigrationHost, steps: SimMigration) {
    this.#host = host;
    this.#steps = steps;
  }

  /** Returns the rows that must be there for good. @throws Violation */
  async run(): Promise<readonly KeptRow[]> {
    const { random, keys, begin, use, counts } = this.#host;
    let kept: readonly KeptRow[] = [];
    await this.#open(async (database) => {
      await database.fill(random, keys);
      kept = database.kept();
      await begin(database);
    });
    await this.#untilDone('init', this.#steps.init);
    counts.migrations++;
    if (random.chance(1, 2)) return kept;
    await this.#serve();
    await this.#untilDone('rollback', this.#steps.rollBack);
    counts.rollbacks++;
    await this.#open(async (database, { clock }) => {
      mustBeKept(kept, database.kept(), clock.nowMs(), 'a rollback');
      await use(database);
    });
    await this.#untilDone('init', this.#steps.init);
    counts.migrations++;
    return kept;
  }

  /** A program has the database for itself, closes it or not, and ends. */
  async #open(work: (database: SimDatabase, env: Env) => Promise<void>): Promise<void> {
    const { machine, random } = this.#host;
    const { env } = machine.start();
    const isClosed = random.chance(1, 2);
    await this.#mustEnd('a database', async () => {
      const database = await this.#steps.open(env);
      await work(database, env);
      await (isClosed ? database.close() : database.sync());
    });
    machine.die({ kind: 'kill' });
  }

  /** Killed anywhere, it is run again. */
  async #untilDone(what: string, step: (newEnv: () => Env) => Promise<unknown>): Promise<void> {
    const { machine, random, note, counts } = this.#host;
    for (let deaths = random.below(DEATHS_MAX + 1); ; deaths--) {
      const { process, newEnv } = machine.start();
      note(`${process.name}: ${what}`);
      if (deaths > 0) {
        const calls = CALLS_MAX[random.below(CALLS_MAX.length)] as number;
        machine.dieAtCall(1 + random.below(calls), this.#drawDeath(), () => {
          counts.kills++;
        });
      }
      await this.#mustEnd(
        what,
        () => step(newEnv),
        () => process.isDead,
      );
      if (process.isDead) continue;
      machine.die({ kind: 'kill' });
      return;
    }
  }

  #drawDeath(): Death {
    const { random } = this.#host;
    if (random.chance(1, 2)) return { kind: 'kill' };
    const tearPercent = random.chance(1, 2) ? 30 : 0;
    return { kind: 'power', policy: { seed: random.u32(), tearPercent } };
  }

  /** Alone, for a moment; what it acknowledged is on the disk. */
  async #serve(): Promise<void> {
    const { machine, address, program, mustWork, fail } = this.#host;
    const { env, process } = machine.start();
    const nothing = (): void => undefined;
    const start = {
      env,
      storeId: 1,
      stores: new Map([[1, address]]),
      pd: [],
      isNew: false,
      isJoining: false,
      onCopy: nothing,
      onMembers: nothing,
      onRemoved: nothing,
    };
    program.runStore(start, nothing).catch((error: unknown) => {
      if (!process.isDead) fail(failed('the first replica', error));
    });
    await mustWork('a migrated database');
    machine.die(this.#drawDeath());
  }

  /** @throws Violation when it fails, unless `isDead` by then; or when it takes for ever */
  async #mustEnd(
    what: string,
    work: () => Promise<unknown>,
    isDead: () => boolean = () => false,
  ): Promise<void> {
    let isDone = false;
    let reason: unknown;
    work().then(
      () => {
        isDone = true;
      },
      (error: unknown) => {
        reason = error ?? 'nothing';
      },
    );
    await this.#host.pass(() => isDone || reason !== undefined || isDead());
    if (isDone || isDead()) return;
    throw reason === undefined
      ? new Violation('progress', `${what} does not come to its end`)
      : failed(what, reason);
  }
}

function failed(what: string, reason: unknown): Violation {
  if (reason instanceof Violation) return reason;
  const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
  return new Violation('migrated-whole', `${what} failed: ${text}`);
}

/** Is each row there that has not expired, and no other? @throws Violation */
export function mustBeKept(
  before: readonly KeptRow[],
  found: readonly KeptRow[],
  nowMs: number,
  where: string,
): void {
  const lines = (rows: readonly KeptRow[]): string[] =>
    rows
      .filter(({ expiresAt }) => expiresAt === 0 || expiresAt > nowMs)
      .map(({ text, expiresAt }) => `${text} until ${expiresAt}`);
  const [wanted, there] = [lines(before), lines(found)];
  const missing = wanted.filter((line) => !there.includes(line));
  const strange = there.filter((line) => !wanted.includes(line));
  if (missing.length + strange.length === 0) return;
  const text = `after ${where} rows are missing: ${missing.join(', ')}; and strange: ${strange.join(', ')}`;
  throw new Violation('migrated-whole', text);
}
