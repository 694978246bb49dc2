/**
 * The register workload. Each client makes one call at a time on a few keys and records the results. Every written value is
 * unique, so a read identifies the write that it saw.
 */
import { NokvError } from '../../base/errors.js';
import type { Prng } from '../../base/prng.js';
import { checkBank, openBank, useBank } from './bank.js';
import type { History } from '../check/history.js';
import type { RegisterCall, Value } from '../check/register.js';
import type { TransactionHistory } from '../check/transaction-history.js';
import type { Counts } from '../counts.js';
import { registerName } from './keys.js';
import type { SimClient } from '../program.js';
import { Transactor } from './transactor.js';
import { Violation } from '../violation.js';

export interface Workload {
  readonly keys: number;
  readonly pauseMs: number;
  readonly history: History;
  readonly counts: Counts;
  /** Sleeps on the client's clock. */
  readonly sleep: (ms: number) => Promise<void>;
  readonly isOver: () => boolean;
  /** The history of transactions across regions, or undefined if the cluster has one region. */
  readonly transactions: TransactionHistory | undefined;
  readonly isSerializable: boolean;
}

/** The percentage of calls that go to one hot key. */
const HOT_PERCENT = 40;

export class SimUser {
  readonly #name: string;
  readonly #client: SimClient;
  readonly #workload: Workload;
  readonly #random: Prng;
  #values = 0;
  /** The value that this client last saw for each key. Swaps expect it, so that some of them succeed. */
  readonly #known = new Map<string, Value>();

  constructor(name: string, client: SimClient, workload: Workload, random: Prng) {
    this.#name = name;
    this.#client = client;
    this.#workload = workload;
    this.#random = random;
  }

  /** @throws Violation */
  async run(): Promise<void> {
    const { keys, pauseMs, sleep, isOver } = this.#workload;
    while (!isOver()) {
      const isHot = this.#random.chance(HOT_PERCENT, 100);
      await this.#call(registerName(isHot ? 0 : this.#random.below(keys)), this.#random.below(100));
      await sleep(this.#random.below(2 * pauseMs + 1));
    }
  }

  /**
   * Runs the bank workload alongside `run`, if the client has transactions. Calls `onCommit` when a commit begins.
   * @throws Violation
   */
  async trade(random: Prng, onCommit: () => void): Promise<void> {
    const { bank } = this.#client;
    if (bank === undefined) return;
    const isSplit = this.#workload.transactions !== undefined;
    const host = { ...this.#workload, random, isSplit, onCommit };
    if (await openBank(bank, host)) await useBank(bank, host);
  }

  /** Runs recorded transactions alongside `run`, if the client supports them. @throws Violation */
  async transact(random: Prng, onCommit: () => void): Promise<void> {
    await this.#transactor(random, onCommit)?.run();
  }

  #transactor(random: Prng, onCommit: () => void): Transactor | undefined {
    const { transactions } = this.#workload;
    const program = this.#client.transactions;
    if (transactions === undefined || program === undefined) return undefined;
    const host = { ...this.#workload, client: this.#name, transactions, random, onCommit };
    return new Transactor(program, host);
  }

  /** Checks availability: writes and reads each key until both succeed. Returns false if `isOver` ends the check first. */
  async check(): Promise<boolean> {
    for (let key = 0; key < this.#workload.keys; key++) {
      for (const choice of [READ, WRITE, READ]) {
        if (!(await this.#untilWell(() => this.#call(registerName(key), choice)))) return false;
      }
    }
    return true;
  }

  /** Checks that the bank's total is intact and that no row stays locked. @throws Violation */
  async checkTransactions(): Promise<boolean> {
    const { bank } = this.#client;
    const transactor = this.#transactor(this.#random, () => undefined);
    if (bank === undefined || transactor === undefined) return true;
    if (!(await openBank(bank, this.#workload))) return false;
    if (!(await this.#untilWell(() => checkBank(bank)))) return false;
    return this.#untilWell(() => transactor.check());
  }

  async #untilWell(work: () => Promise<boolean>): Promise<boolean> {
    const { sleep, isOver } = this.#workload;
    while (!(await work())) {
      if (isOver()) return false;
      await sleep(200);
    }
    return true;
  }

  /** Makes and records one call. Returns false if it failed. */
  async #call(key: string, choice: number): Promise<boolean> {
    const { history, counts } = this.#workload;
    const call = this.#draw(key, choice);
    const open = history.begin(this.#name, key, call);
    try {
      const answered = await this.#ask(key, call);
      open.done(answered);
      counts.operations++;
      return true;
    } catch (error) {
      if (!(error instanceof NokvError)) {
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        throw new Violation('typed-errors', `${this.#name} got ${text}`);
      }
      if (error.outcome === 'none') {
        open.dropped();
        counts.failed++;
      } else {
        counts.unknown++;
      }
      return false;
    }
  }

  #draw(key: string, choice: number): RegisterCall {
    if (choice < READS) return { kind: 'get', found: undefined };
    const value = `${this.#name}.${++this.#values}`;
    if (choice < SWAPS) {
      return { kind: 'swap', expected: this.#known.get(key), value, isDone: undefined };
    }
    return { kind: 'set', value: choice < WRITES ? value : undefined };
  }

  async #ask(key: string, call: RegisterCall): Promise<RegisterCall> {
    if (call.kind === 'get') {
      const found = await this.#client.get(key);
      this.#known.set(key, found);
      return { kind: 'get', found };
    }
    if (call.kind === 'set') {
      await this.#client.set(key, call.value);
      this.#known.set(key, call.value);
      return call;
    }
    const isDone = await this.#client.swap(key, call.expected, call.value);
    if (isDone) this.#known.set(key, call.value);
    else this.#known.delete(key);
    return { ...call, isDone };
  }
}

/** Cumulative percentages of the calls: reads, then swaps, writes and deletes. */
const READS = 45;
const SWAPS = 70;
const WRITES = 95;
const READ = 0;
const WRITE = SWAPS;
