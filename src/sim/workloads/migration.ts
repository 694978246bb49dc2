/**
 * Starts a run from an embedded database. A program fills a directory on the first machine, which is then migrated in place and
 * crashes repeatedly during the migration. In some seeds the store serves briefly, is rolled back, is used as a database again,
 * and is migrated a second time.
 */
import type { Env } from '../../base/env.js';
import type { Prng } from '../../base/prng.js';
import type { Counts } from '../counts.js';
import type { Death, Machine } from '../world/machine.js';
import type { ClusterProgram, KeptRow, SimDatabase, SimMigration } from '../program.js';
import { Violation } from '../violation.js';

export interface MigrationHost {
  readonly machine: Machine;
  /** The address of the store that the database becomes. */
  readonly address: string;
  readonly keys: number;
  readonly program: ClusterProgram;
  readonly counts: Counts;
  readonly random: Prng;
  readonly note: (text: string) => void;
  /** Advances time until `isDone` returns true, up to a limit. @throws Violation */
  readonly pass: (isDone: () => boolean) => Promise<void>;
  /** Records the contents of the new database as the start of the history. */
  readonly begin: (database: SimDatabase) => Promise<void>;
  /** Reads and writes every register. */
  readonly use: (database: SimDatabase) => Promise<void>;
  readonly fail: (violation: Violation) => void;
  /** Checks that every register can be read and written in the cluster. */
  readonly mustWork: (what: string) => Promise<void>;
}

const DEATHS_MAX = 5;
/** Upper bounds for the number of disk calls before a crash, so that crashes hit both early and late steps. */
const CALLS_MAX = [5, 30, 150, 400];

export class Migration {
  readonly #host: MigrationHost;
  readonly #steps: SimMigration;

  constructor(host: MigrationHost, steps: SimMigration) {
    this.#host = host;
    this.#steps = steps;
  }

  /** Runs the migration and returns the rows that the cluster must preserve. @throws Violation */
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

  /** Runs `work` on the embedded database in a process that then exits, with or without closing the database. */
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

  /** Runs `step`, kills it at random points, and reruns it until it completes. */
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

  /** Serves briefly as a cluster of one store. Acknowledged writes must be on the disk afterwards. */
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

  /** Waits for a step to end. @throws Violation if it takes too long, or if it fails while `isDead` is false */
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

/** Checks that all unexpired rows exist, and no others. @throws Violation */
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
