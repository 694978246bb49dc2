/** Runs the workers of all workloads, and counts how their operations end. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as ClientModule from '../../../src/library/client/index.js';
import { codeOf, EXPECTED_CODES, type Random, type Run, Violation } from './run.js';

export type Db = ClientModule.TypedClient<string, string>;

export interface Client {
  readonly name: string;
  readonly db: Db;
  /** True if its timeout is so short that it may complete nothing on a busy machine. */
  readonly isHasty: boolean;
}

/** How an operation ended. `none` means that it has had no effect and never will. */
export type Outcome = 'acknowledged' | 'none' | 'unknown';

export interface Workload {
  /** Checks the final state. The workers have stopped, and no fault is active. */
  verify(db: Db): Promise<unknown>;
}

/** Loads the client library of a built checkout. */
export const libraryOf = (build: string): typeof ClientModule =>
  createRequire(import.meta.url)(join(build, 'entry/client.cjs')) as typeof ClientModule;

export class Load {
  readonly run: Run;
  readonly clients: readonly Client[];
  /** The outcomes of the operations, by workload. */
  readonly counts: Record<string, Record<Outcome, number>>;
  /** The number of operations of hasty clients that have timed out. */
  hastyTimeouts = 0;
  /** Describes each call of a client that has failed, unless the cause was a conflict with another transaction. */
  readonly failedCalls: string[] = [];
  readonly #pauseMs: number;
  /** Acknowledged operations for each pair of a workload and a client that must make progress. */
  readonly #progress = new Map<string, number>();
  #running = 0;
  #isStopping = false;

  /** `pauseMs` is the mean pause of a worker between two operations. */
  constructor(run: Run, clients: readonly Client[], pauseMs: number) {
    this.run = run;
    this.clients = clients;
    this.counts = run.table('operations');
    this.#pauseMs = pauseMs;
  }

  /** Assigns the clients to workers in turn. */
  client(worker: number): Client {
    return this.clients[worker % this.clients.length]!;
  }

  /** Starts a worker, which repeats `step` until the load stops. */
  spawn(step: (random: Random) => Promise<unknown>): void {
    const random = this.run.random.fork();
    const work = async (): Promise<void> => {
      while (!this.#isStopping) {
        await step(random);
        await this.run.pause(random.below(2 * this.#pauseMs + 1));
      }
    };
    this.#running++;
    void work()
      .catch(this.run.fail)
      .finally(() => this.#running--);
  }

  /**
   * Starts a worker whose steps are numbered from 0 and return their own outcomes. A step that had nothing to do
   * returns undefined. `untilProgress` waits for each `name`.
   */
  repeat(workload: string, name: string, step: (i: number, random: Random) => Promise<Outcome | undefined>): void {
    const client = { name, isHasty: false };
    let i = 0;
    this.expect(workload, client);
    this.spawn(async (random) => {
      const outcome = await step(i++, random);
      if (outcome !== undefined) this.count(workload, client, outcome);
    });
  }

  /** Runs one operation and returns its outcome. Any error that a fault cannot explain is a violation. */
  async attempt(workload: string, client: Client, call: () => Promise<unknown>, mustProgress = true): Promise<Outcome> {
    if (mustProgress) this.expect(workload, client);
    let outcome: Outcome = 'acknowledged';
    try {
      await call();
    } catch (error) {
      if (error instanceof Violation) throw error;
      if (!EXPECTED_CODES.has(codeOf(error))) {
        const message = `${workload}: unexpected error of client "${client.name}": ${codeOf(error)} ${String(error)}`;
        throw new Violation(message, { cause: error });
      }
      if (client.isHasty && codeOf(error) === 'NOKV_TIMEOUT') this.hastyTimeouts++;
      if (codeOf(error) !== 'NOKV_CONFLICT') this.failedCalls.push(`${workload} (${client.name}): ${String(error)}`);
      outcome = (error as { outcome?: string }).outcome === 'unknown' ? 'unknown' : 'none';
    }
    this.count(workload, client, outcome);
    return outcome;
  }

  /** Declares that `untilProgress` must wait for this client in this workload. */
  expect(workload: string, { name, isHasty }: Omit<Client, 'db'>): void {
    const key = `${workload} (${name})`;
    if (!isHasty && !this.#progress.has(key)) this.#progress.set(key, 0);
  }

  count(workload: string, client: Omit<Client, 'db'>, outcome: Outcome): void {
    (this.counts[workload] ??= { acknowledged: 0, none: 0, unknown: 0 })[outcome]++;
    const key = `${workload} (${client.name})`;
    const before = this.#progress.get(key);
    if (outcome === 'acknowledged' && before !== undefined) this.#progress.set(key, before + 1);
  }

  acknowledged(workload: string): number {
    return this.counts[workload]?.acknowledged ?? 0;
  }

  /** Resolves when every client that is not hasty has completed another operation of every workload. */
  async untilProgress(): Promise<void> {
    const before = new Map(this.#progress);
    const idle = (): string[] => [...before.keys()].filter((key) => this.#progress.get(key) === before.get(key));
    await this.run.until(
      () => `these make progress: ${idle().join(', ')}`,
      () => idle().length === 0,
    );
  }

  /** Lets every worker finish its current operation. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.run.until('all workers have stopped', () => this.#running === 0);
  }
}
