/**
 * The progress check: while a majority of each region is healthy, clients are served again within 10 seconds of any fault of one node.
 * The fault stays on during the check. The clients connect before it strikes, because a connected client can cling to a bad leader.
 */
import { NokvError } from '../../base/errors.js';
import type { Cluster } from '../cluster.js';
import type { ClusterProgram, SimClient } from '../program.js';
import { Violation } from '../violation.js';
import { Machine } from '../world/machine.js';
import type { World } from '../world/world.js';

const RECOVERY_MS = 10_000;
/** After the recovery time, this many rounds in a row must succeed at a normal pace. */
const ROUNDS = 3;
const ROUND_MS_MAX = 1_500;
const PAUSE_MS = 500;
const TIMEOUT_MS = 2_000;
/** The timeout of the patient client. A call that waits at a bad leader does not end by itself during the check. */
const PATIENT_MS = 60_000;
const START_MS_MAX = 60_000;

export interface ServiceHost {
  readonly world: World;
  readonly cluster: Cluster;
  readonly program: ClusterProgram;
  /** One key of each region. */
  readonly keys: readonly string[];
}

/** Makes calls for one key of each region. `value` has not been written before. */
export type Round = (client: SimClient, keys: readonly string[], value: string) => Promise<void>;

/** Writes and reads each key, and then all keys in one transaction. */
const writeAndRead: Round = async (client, keys, value) => {
  for (const key of keys) {
    // The earlier value may lie in a file that has become corrupt since.
    await client.get(key);
    await client.set(key, value);
    // A write of an earlier round may have been in doubt, so the row may have any value.
    if ((await client.get(key)) === undefined)
      throw new Violation('linearizable', `the row ${key} is missing`);
  }
  if (keys.length > 1) await client.transactions?.write(new Map(keys.map((key) => [key, value])));
};

export class ServiceCheck {
  readonly #host: ServiceHost;
  readonly #machines: Machine[] = [];
  #rounds = 0;

  constructor(host: ServiceHost) {
    this.#host = host;
  }

  /**
   * Waits until the cluster serves, calls `strike`, and checks the service from then on. A fault that rightly prevents some calls gives its
   * own `round`. @throws Violation
   */
  async run(strike: () => string, round?: Round): Promise<void> {
    const { world, keys } = this.#host;
    try {
      const [client, patient] = [await this.#connect(TIMEOUT_MS), await this.#connect(PATIENT_MS)];
      const fault = strike();
      world.note(`from now on, ${fault}`);
      const endUs = world.nowUs + RECOVERY_MS * 1000;
      let waiting = round === undefined ? keys.length : 0;
      const onError = (error: unknown): void =>
        world.note(`the patient client gets ${String(error)}`);
      for (const key of keys.slice(0, waiting))
        patient.set(`${key}.patient`, 'x').then(() => waiting--, onError);
      while (world.nowUs < endUs)
        await this.#attempt(client, round, () => waiting > 0 && world.nowUs >= endUs);
      const late = (what: string): Violation =>
        new Violation('progress', `${fault}, and ${RECOVERY_MS / 1000} s later ${what}`);
      if (waiting > 0) throw late('a write that began with the fault has not succeeded');
      for (let i = 0; i < ROUNDS; i++) {
        const problem = await this.#attempt(client, round);
        if (problem !== '') throw late(problem);
      }
    } finally {
      for (const machine of this.#machines.splice(0)) machine.die({ kind: 'kill' });
    }
  }

  /** Returns a client on a new machine that has completed a round. @throws Violation */
  async #connect(timeoutMs: number): Promise<SimClient> {
    const { world, cluster, program, keys } = this.#host;
    const machine = new Machine(
      world,
      cluster.net,
      `probe-${timeoutMs}`,
      `10.0.4.${this.#machines.length + 1}`,
    );
    this.#machines.push(machine);
    const { env } = machine.start();
    let client: SimClient | undefined;
    const connect = async (): Promise<void> => {
      client ??= await program.connect(env, cluster.addresses, keys.length > 1, timeoutMs);
      await writeAndRead(client, keys, 'first');
    };
    for (const endUs = world.nowUs + START_MS_MAX * 1000; world.nowUs < endUs;) {
      if ((await this.#settle(connect())) === '') return client as unknown as SimClient;
      await this.#pass(PAUSE_MS);
    }
    throw new Violation(
      'progress',
      `the cluster takes no calls for ${START_MS_MAX / 1000} s before the fault`,
    );
  }

  /** Runs one round and a pause. Returns what went wrong, or ''. @throws Violation */
  async #attempt(client: SimClient, round = writeAndRead, isOver?: () => boolean): Promise<string> {
    const { world, keys } = this.#host;
    const beganUs = world.nowUs;
    const problem = await this.#settle(round(client, keys, `round ${++this.#rounds}`), isOver);
    const ms = Math.round((world.nowUs - beganUs) / 1000);
    await this.#pass(PAUSE_MS, isOver);
    return problem === '' && ms > ROUND_MS_MAX ? `a round of calls takes ${ms} ms` : problem;
  }

  /** Returns '' if the work succeeds, and otherwise what went wrong. @throws Violation */
  async #settle(work: Promise<void>, isOver?: () => boolean): Promise<string> {
    let problem: string | undefined;
    work.then(
      () => (problem = ''),
      (error: unknown) => {
        problem = `a call fails: ${String(error)}`;
        if (error instanceof NokvError) return;
        this.#host.cluster.fail(
          error instanceof Violation ? error : new Violation('typed-errors', problem),
        );
      },
    );
    await this.#pass(2 * PATIENT_MS, () => problem !== undefined || isOver?.() === true);
    return problem ?? 'a call does not end';
  }

  async #pass(ms: number, isDone?: () => boolean): Promise<void> {
    const { world, cluster } = this.#host;
    await world.run(ms, () => cluster.violation !== undefined || isDone?.() === true);
    if (cluster.violation !== undefined) throw cluster.violation;
  }
}
