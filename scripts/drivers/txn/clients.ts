/**
 * Runs client processes (client.ts). After a given number of transactions, one is killed and replaced. They exit with
 * the driver.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { type Run, Violation } from '../chaos/run.js';
import type { ClientNews, ClientTask } from './client.js';

export interface ClientsSettings extends Omit<ClientTask, 'life' | 'seed'> {
  /** The built client.ts. */
  readonly program: string;
  readonly processes: number;
  /** The number of transactions between two kills, or 0 for no kills. */
  readonly killEvery: number;
}

export class Clients {
  readonly counts = { transfers: 0, looks_at_accounts: 0, clients_killed: 0 };
  transactions = 0;
  /** The number of processes that have been started. */
  lives = 0;
  readonly #run: Run;
  readonly #settings: ClientsSettings;
  readonly #running = new Set<ChildProcess>();
  #isOver = false;
  #nextKill: number;

  constructor(run: Run, settings: ClientsSettings) {
    this.#run = run;
    this.#settings = settings;
    this.#nextKill = settings.killEvery;
    for (let i = 0; i < settings.processes; i++) this.#start();
  }

  /** Stops all clients after they have finished their current transactions. */
  async stop(): Promise<void> {
    this.#isOver = true;
    for (const child of this.#running) if (child.connected) child.send('stop', () => undefined);
    await this.#run.until('the calls of all clients have ended', () => this.#running.size === 0);
  }

  #start(): void {
    const { fail, random } = this.#run;
    const task: ClientTask = { ...this.#settings, life: ++this.lives, seed: random.u32() };
    const execArgv = ['--enable-source-maps'];
    const child = fork(this.#settings.program, [JSON.stringify(task)], { execArgv });
    this.#running.add(child);
    child.on('message', (news: ClientNews) => {
      this.transactions += news.transactions;
      this.counts.transfers += news.transfers;
      this.counts.looks_at_accounts += news.looks;
      if (news.problem !== undefined) fail(new Violation(news.problem));
      this.#killWhenDue();
    });
    child.once('exit', (status, signal) => {
      this.#running.delete(child);
      if (signal === 'SIGKILL') {
        this.counts.clients_killed++;
        if (!this.#isOver) this.#start();
      } else if (status !== 0 || !this.#isOver) {
        fail(new Violation(`client process ${task.life} ended by itself, status ${status}`));
      }
    });
  }

  /** One kill in four comes at a random time, and the others in the middle of a commit. */
  #killWhenDue(): void {
    const [{ killEvery }, { random }] = [this.#settings, this.#run];
    if (killEvery === 0 || this.#isOver || this.transactions < this.#nextKill) return;
    this.#nextKill = this.transactions + killEvery;
    const children = [...this.#running].filter(({ connected }) => connected);
    const child = children[random.below(Math.max(1, children.length))];
    if (random.chance(1, 4)) child?.kill('SIGKILL');
    // The process may just have died of an earlier message.
    else child?.send('die', () => undefined);
  }
}
