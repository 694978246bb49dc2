/** Runs migrations one after another, and kills each several times before it completes. */

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { nokv, startNokv } from '../chaos/commands.js';
import { copyWorkdir } from '../chaos/node-faults.js';
import { check, checkEqual, type Run } from '../chaos/run.js';

const KILLS_PER_RUN = 4;
/** The approximate duration of a complete migration on an idle machine. */
const SPAN_MS = 4000;
const ATTEMPTS_MAX = 20;

export async function test(run: Run, { kills }: { kills: number }): Promise<void> {
  const origin = join(run.home, 'origin');
  const seeder = join(import.meta.dirname, 'seed-workdir.mjs');
  spawnSync(process.execPath, [seeder, origin], { stdio: 'inherit' });
  const asOf = String(Date.now() + 86_400_000);
  const digest = await digestOf(origin, asOf);
  const report = Object.assign(run.report, { kills: 0, migrations: 0, rollbacks: 0, attempts: 0 });
  const migration = new Migration(run);
  process.once('exit', () => migration.nodes().forEach(kill));
  for (; report.kills < kills; report.migrations++) {
    copyWorkdir(origin, migration.workdir);
    for (let i = 0; i < KILLS_PER_RUN; i++, report.kills++) {
      if ((await migration.killMidway()) === 'rollback') report.rollbacks++;
    }
    report.attempts += await migration.complete();
    for (const workdir of migration.replicas()) {
      checkEqual(await digestOf(workdir, asOf), digest, `the digest of ${workdir}`);
    }
    await migration.remove();
  }
}

class Migration {
  readonly workdir: string;
  readonly #run: Run;
  readonly #home: string;
  readonly #commands: Readonly<Record<'run' | 'init' | 'rollback', readonly string[]>>;

  constructor(run: Run) {
    this.#run = run;
    this.workdir = join(run.home, 'migration', 'data');
    this.#home = join(run.home, 'migration', 'home');
    const place = ['--workdir', this.workdir];
    this.#commands = {
      run: ['migrate', 'run', ...place, '--home', this.#home, '--detach', '--recover'],
      init: ['migrate', 'init', ...place, '--recover'],
      rollback: ['migrate', 'rollback', ...place],
    };
  }

  /**
   * Runs a step of the migration or its rollback, and kills some of its processes midway. Returns the name of the
   * command.
   */
  async killMidway(): Promise<string> {
    const run = this.#run;
    const { random } = run;
    const hasCluster = existsSync(this.#home);
    const goesBack = !hasCluster && random.chance(3, 10);
    const isShort = goesBack || random.chance(3, 10);
    const name = goesBack ? 'rollback' : isShort && !hasCluster ? 'init' : 'run';
    const { child, ended } = startNokv(...this.#commands[name]);
    await Promise.race([ended, run.pause(random.below(isShort ? 700 : SPAN_MS))]);
    const killsAll = random.chance(1, 2);
    const victims = this.nodes().filter(() => killsAll || random.chance(4, 10));
    victims.forEach(kill);
    // If the command itself survives, it gets time to finish.
    if (victims.length > 0 && random.chance(3, 10)) await Promise.race([ended, run.pause(SPAN_MS)]);
    child.kill('SIGKILL');
    await ended;
    return name;
  }

  /** Repeats the migration until it succeeds, and then stops the cluster. Returns the number of attempts. */
  async complete(): Promise<number> {
    for (let attempts = 1; ; attempts++) {
      const { status, transcript } = await nokv(...this.#commands.run);
      if (status === 0) return nokv('cluster', 'stop', '--home', this.#home).then(() => attempts);
      check(attempts < ATTEMPTS_MAX, () => `not done after ${attempts} attempts: ${transcript}`);
      await this.#run.pause(500);
    }
  }

  /** The ids of the running nodes. Their command lines are checked, because another process may have reused an id. */
  nodes(): number[] {
    const isOurs = (pid: number): boolean =>
      existsSync(`/proc/${pid}/cmdline`) && readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(this.#home);
    return this.#filesOfNodes('pid')
      .map((path) => Number(readFileSync(path, 'utf8').split(' ')[0]))
      .filter(isOurs);
  }

  replicas(): string[] {
    return [this.workdir, ...this.#filesOfNodes('data')];
  }

  async remove(): Promise<void> {
    await nokv('cluster', 'down', '--yes', '--home', this.#home);
    rmSync(join(this.#run.home, 'migration'), { recursive: true, force: true });
  }

  #filesOfNodes(name: string): string[] {
    const nodes = existsSync(this.#home) ? readdirSync(this.#home) : [];
    return nodes.map((node) => join(this.#home, node, name)).filter((path) => existsSync(path));
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}

async function digestOf(workdir: string, asOf: string): Promise<string> {
  const args = ['migrate', 'verify', '--workdir', workdir, '--as-of', asOf];
  const { data, transcript } = await nokv<{ digest: string }>(...args);
  check(data?.digest !== undefined, () => transcript);
  return data.digest;
}
