/**
 * The progress check: while a majority of each region is healthy, clients are served again within 10 seconds of any
 * fault of one node. The fault stays on during the check. The clients connect before it strikes, because a connected
 * client can cling to a bad leader.
 */

import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import type { SimRun } from '../run.js';
import { Violation } from '../violation.js';
import { writeRows, writeValue } from '../workloads/values.js';

const RECOVERY_MS = 10_000;
/** After the recovery time, this many rounds in a row must succeed at a normal pace. */
const ROUNDS = 3;
const ROUND_MS_MAX = 1_500;
const PAUSE_MS = 500;
const TIMEOUT_MS = 2_000;
/** The timeout of the patient client. A call that waits at a bad leader does not end by itself during the check. */
const PATIENT_MS = 60_000;
const CALL_MS_MAX = 2 * PATIENT_MS;
const START_MS_MAX = 60_000;

/** Makes calls for one key of each region. `value` has not been written before. */
export type Round = (client: ClusterClient, keys: readonly string[], value: string) => Promise<void>;

/** Writes and reads each key, and then all keys in one transaction. */
const writeAndRead: Round = async (client, keys, value) => {
  for (const key of keys) {
    // The earlier value may lie in a file that has become corrupt since.
    await client.get(key);
    await writeValue(client, key, value);
    // A write of an earlier round may have been in doubt, so the row may have any value.
    if ((await client.get(key)) === undefined) throw new Violation('linearizable', `the row ${key} is missing`);
  }
  if (keys.length > 1) await writeRows(client, new Map(keys.map((key) => [key, value])));
};

export class ServiceCheck {
  readonly #run: SimRun;
  readonly #keys: readonly string[];
  #rounds = 0;

  /** `keys` has one key of each region. */
  constructor(run: SimRun, keys: readonly string[]) {
    this.#run = run;
    this.#keys = keys;
  }

  /**
   * Waits until the cluster serves, calls `strike`, and checks the service from then on. A fault that rightly prevents
   * some calls gives its own `round`. @throws Violation
   */
  async run(strike: () => string, round?: Round): Promise<void> {
    const [{ world }, keys] = [this.#run, this.#keys];
    const [client, patient] = [await this.#connect(TIMEOUT_MS), await this.#connect(PATIENT_MS)];
    const fault = strike();
    world.note(`from now on, ${fault}`);
    const endUs = world.nowUs + RECOVERY_MS * 1000;
    let waiting = round === undefined ? keys.length : 0;
    const onError = (error: unknown): void => world.note(`the patient client gets ${String(error)}`);
    for (const key of keys.slice(0, waiting)) writeValue(patient, `${key}.patient`, 'x').then(() => waiting--, onError);
    while (world.nowUs < endUs) await this.#attempt(client, round, () => waiting > 0 && world.nowUs >= endUs);
    const late = (what: string): Violation =>
      new Violation('progress', `${fault}, and ${RECOVERY_MS / 1000} s later ${what}`);
    if (waiting > 0) throw late('a write that began with the fault has not succeeded');
    for (let i = 0; i < ROUNDS; i++) {
      const problem = await this.#attempt(client, round);
      if (problem !== '') throw late(problem);
    }
  }

  /** Returns a client on a new machine that has completed a round. @throws Violation */
  async #connect(timeoutMs: number): Promise<ClusterClient> {
    const run = this.#run;
    const { env } = run.newMachine(`probe-${timeoutMs}`).start();
    let client: ClusterClient | undefined;
    const connect = async (): Promise<void> => {
      client ??= await connectWithEnv(env, run.cluster.addresses, { timeoutMs });
      await writeAndRead(client, this.#keys, 'first');
    };
    for (const endUs = run.world.nowUs + START_MS_MAX * 1000; run.world.nowUs < endUs;) {
      if ((await run.problemOf(connect(), CALL_MS_MAX)) === '') return client as ClusterClient;
      await run.pass(PAUSE_MS);
    }
    const text = `the cluster takes no calls for ${START_MS_MAX / 1000} s before the fault`;
    throw new Violation('progress', text);
  }

  /** Runs one round and a pause. Returns what went wrong, or ''. @throws Violation */
  async #attempt(client: ClusterClient, round = writeAndRead, isOver?: () => boolean): Promise<string> {
    const run = this.#run;
    const beganUs = run.world.nowUs;
    const calls = round(client, this.#keys, `round ${++this.#rounds}`);
    const problem = await run.problemOf(calls, CALL_MS_MAX, isOver);
    const ms = Math.round((run.world.nowUs - beganUs) / 1000);
    await run.pass(PAUSE_MS, isOver);
    return problem === '' && ms > ROUND_MS_MAX ? `a round of calls takes ${ms} ms` : problem;
  }
}
