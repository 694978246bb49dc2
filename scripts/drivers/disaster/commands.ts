/** Runs the command line, and kills commands at random times. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { check, type Run } from '../chaos/run.js';

interface Outcome {
  readonly status: number | null;
  readonly output: string;
  readonly errors: string;
}

export interface Started {
  readonly child: ChildProcess;
  readonly ended: Promise<Outcome>;
}

/** Node needs about this long to load a command, so an earlier kill would prove nothing. */
const START_MS = 150;
/** The assumed duration of a command that has not run yet. */
const FIRST_MS = 700;

export class Commands {
  /** The number of kills that hit a running command, by its name. */
  readonly kills = new Map<string, number>();
  readonly #run: Run;
  readonly #killsEach: number;
  /** How long each command took the last time. */
  readonly #durations = new Map<string, number>();
  readonly #children = new Set<ChildProcess>();

  constructor(run: Run, killsEach: number) {
    this.#run = run;
    this.#killsEach = killsEach;
    process.once('exit', () => {
      for (const child of this.#children) child.kill('SIGKILL');
    });
  }

  start(args: readonly string[]): Started {
    const child = spawn(process.execPath, [join(THIS_BUILD, 'bin/run.js'), ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#children.add(child);
    let [output, errors] = ['', ''];
    child.stdout.on('data', (data) => (output += String(data)));
    child.stderr.on('data', (data) => (errors += String(data)));
    const ended = once(child, 'close').then(([status]) => {
      this.#children.delete(child);
      return { status: status as number | null, output, errors };
    });
    return { child, ended };
  }

  /** Sends SIGKILL, and counts the kill if the command was still running. */
  async kill(name: string, { child, ended }: Started): Promise<Outcome> {
    child.kill('SIGKILL');
    const outcome = await ended;
    if (outcome.status === null) this.kills.set(name, (this.kills.get(name) ?? 0) + 1);
    return outcome;
  }

  /** Runs a command with --json, and returns its data. @throws Violation if the command fails */
  async call<T>(args: readonly string[]): Promise<T> {
    return dataOf(args, await this.start([...args, '--json']).ended) as T;
  }

  /** Like `call`, but first starts the same command and kills it. `name` stands for commands of a similar duration. */
  async callAfterKills<T>(name: string, args: readonly string[]): Promise<T> {
    for (let kills = 0; kills < this.#killsEach; kills++) {
      const started = this.start([...args, '--json']);
      const lastMs = Math.max(START_MS, this.#durations.get(name) ?? FIRST_MS);
      const pause = this.#run.pause(this.#run.random.between(START_MS, lastMs));
      await Promise.race([pause, started.ended]);
      const outcome = await this.kill(name, started);
      if (outcome.status !== null) return dataOf(args, outcome) as T;
    }
    const startMs = performance.now();
    const data = await this.call<T>(args);
    this.#durations.set(name, Math.round(performance.now() - startMs));
    return data;
  }
}

function dataOf(args: readonly string[], { status, output, errors }: Outcome): unknown {
  check(status === 0, () => `nokv ${args.join(' ')}: status ${status}\n${output}${errors}`);
  return (JSON.parse(output) as { data: unknown }).data;
}
