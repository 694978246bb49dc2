/** Runs client processes (client.ts). After a given number of transactions, one is killed and replaced. */
import { type ChildProcess, fork } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Prng } from '../../../src/base/prng.js';
import type { ClientNews, ClientTask } from './client.js';

export interface ClientsHost {
  /** The built client.ts. */
  readonly program: string;
  /** The directory in which the clients record their transactions. */
  readonly directory: string;
  readonly addresses: readonly string[];
  readonly isSerializable: boolean;
  readonly processes: number;
  /** The number of clients per process. */
  readonly clients: number;
  /** The number of transactions between two kills, or 0 for no kills. */
  readonly killEvery: number;
  readonly random: Prng;
}

/** The time within which all calls of a client must end, even on a very busy machine. */
const STOP_MS = 300_000;
const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms).unref());

export class Clients {
  readonly files: string[] = [];
  transactions = 0;
  transfers = 0;
  looks = 0;
  kills = 0;
  /** The first problem that was found. */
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

  /** Stops all clients after they have finished their current transactions. */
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
    // Create the file now, because the process may be killed before it does so.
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

  /** One kill in four comes at a random time, and the others in the middle of a commit. */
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
