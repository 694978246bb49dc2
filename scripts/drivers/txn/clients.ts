/** Processes of clients (client.ts), one of which is killed every so many transactions. Others take their place. */
import { type ChildProcess, fork } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Prng } from '../../../src/base/prng.js';
import type { ClientNews, ClientTask } from './client.js';

export interface ClientsHost {
  /** The built client.ts. */
  readonly program: string;
  /** Where they write down what they do. */
  readonly directory: string;
  readonly addresses: readonly string[];
  readonly isSerializable: boolean;
  readonly processes: number;
  /** Of each process. */
  readonly clients: number;
  /** Transactions between two that are killed; 0: none is. */
  readonly killEvery: number;
  readonly random: Prng;
}

/** All calls of a client have ended after this, on a machine that is very busy. */
const STOP_MS = 300_000;
const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms).unref());

export class Clients {
  readonly files: string[] = [];
  transactions = 0;
  transfers = 0;
  looks = 0;
  kills = 0;
  /** What must not be. */
  problem: string | undefined = undefined;
  readonly #host: ClientsHost;
  readonly #running = new Set<ChildProcess>();
  #isOver = false;
  #nextKill: number;

  constructor(host: ClientsHost) {
    this.#host = host;
    this.#nextKill = host.killEvery;
  }

  start(): void {
    for (let i = 0; i < this.#host.processes; i++) this.#begin();
  }

  /** All of them end what they have begun. */
  async stop(): Promise<void> {
    this.#isOver = true;
    for (const child of this.#running) if (child.connected) child.send('stop');
    const endMs = performance.now() + STOP_MS;
    while (this.#running.size > 0 && performance.now() < endMs) await pause(20);
    if (this.#running.size > 0) this.problem ??= 'calls of clients never ended';
    this.kill();
  }

  kill(): void {
    this.#isOver = true;
    for (const child of this.#running) child.kill('SIGKILL');
  }

  #begin(): void {
    const { program, directory, addresses, isSerializable, clients, random } = this.#host;
    const life = this.files.length + 1;
    const file = join(directory, `clients-${life}.jsonl`);
    this.files.push(file);
    // It may be killed before it has one.
    writeFileSync(file, '');
    const seed = random.u32();
    const task: ClientTask = { life, seed, addresses, file, isSerializable, clients };
    const child = fork(program, [JSON.stringify(task)], { execArgv: ['--enable-source-maps'] });
    this.#running.add(child);
    child.on('message', (news: ClientNews) => {
      this.transactions += news.transactions;
      this.transfers += news.transfers;
      this.looks += news.looks;
      this.problem ??= news.problem;
      this.#killWhenDue();
    });
    child.once('exit', (status, signal) => {
      this.#running.delete(child);
      if (signal === 'SIGKILL') {
        this.kills++;
        if (!this.#isOver) this.#begin();
      } else if (status !== 0 || !this.#isOver) {
        this.problem ??= `clients ${life} ended by themselves, status ${status}`;
      }
    });
  }

  /** One of four at any moment, the others in the middle of a commit. */
  #killWhenDue(): void {
    const { killEvery, random } = this.#host;
    if (killEvery === 0 || this.#isOver || this.transactions < this.#nextKill) return;
    this.#nextKill = this.transactions + killEvery;
    const children = [...this.#running].filter(({ connected }) => connected);
    const child = children[random.below(Math.max(1, children.length))];
    if (random.chance(1, 4)) child?.kill('SIGKILL');
    else child?.send('die');
  }
}
