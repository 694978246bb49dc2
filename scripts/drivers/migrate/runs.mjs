/** Runs migrations one after another, and kills each several times before it completes. */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { copyWorkdir } from '../crash/copy-workdir.mjs';

const KILLS_PER_RUN = 4;
/** The approximate duration of a complete migration on an idle machine. */
const SPAN_MS = 4000;
const ATTEMPTS_MAX = 20;

export async function runMigrations(program, kills, seed) {
  const base = mkdtempSync(join(tmpdir(), 'nokv-migrations-'));
  const origin = join(base, 'origin');
  const maker = fileURLToPath(new URL('seed-workdir.mjs', import.meta.url));
  spawnSync(process.execPath, [maker, origin], { stdio: 'inherit' });
  const asOf = String(Date.now() + 86_400_000);
  const digest = digestOf(program, origin, asOf);
  const report = { kills: 0, migrations: 0, rollbacks: 0, attempts: 0, digest, problem: '' };
  const random = randomOf(seed);
  try {
    while (report.kills < kills && report.problem === '') {
      const run = new Migration(program, join(base, `run-${report.migrations}`), random, report);
      copyWorkdir(origin, run.workdir);
      await run.go();
      for (const workdir of report.problem === '' ? run.replicas() : []) {
        const found = digestOf(program, workdir, asOf);
        if (found !== digest) report.problem = `${workdir} has ${found}`;
      }
      report.migrations++;
      if (report.problem === '') run.remove();
    }
  } finally {
    if (report.problem === '') rmSync(base, { recursive: true, force: true });
  }
  return report;
}

class Migration {
  constructor(program, folder, random, report) {
    this.program = program;
    this.workdir = join(folder, 'data');
    this.home = join(folder, 'home');
    this.folder = folder;
    this.random = random;
    this.report = report;
  }

  async go() {
    for (let i = 0; i < KILLS_PER_RUN; i++) await this.#killed();
    for (let i = 0; i < ATTEMPTS_MAX; i++) {
      this.report.attempts++;
      const { status, stderr } = this.#nokv(...this.#migrate());
      if (status === 0) {
        this.report.problem = '';
        this.#nokv('cluster', 'stop', '--home', this.home);
        return;
      }
      this.report.problem = `not done after ${i + 1} attempts: ${stderr}`;
      await sleep(500);
    }
  }

  #migrate() {
    const place = ['--workdir', this.workdir, '--home', this.home];
    return ['migrate', 'run', ...place, '--detach', '--recover'];
  }

  #nokv(...args) {
    return spawnSync(process.execPath, [this.program, ...args], { encoding: 'utf8' });
  }

  /** Runs the migration or its rollback, and kills some of its processes midway. */
  async #killed() {
    const goesBack = !existsSync(this.home) && this.random() < 0.3;
    const back = ['migrate', 'rollback', '--workdir', this.workdir];
    const init = ['migrate', 'init', '--recover', '--workdir', this.workdir];
    const isShort = goesBack || this.random() < 0.3;
    const args = goesBack ? back : isShort && !existsSync(this.home) ? init : this.#migrate();
    if (goesBack) this.report.rollbacks++;
    const child = spawn(process.execPath, [this.program, ...args], { stdio: 'ignore' });
    const ended = new Promise((resolve) => child.on('close', resolve));
    await Promise.race([ended, sleep(this.random() * (isShort ? 700 : SPAN_MS))]);
    const nodes = this.#nodes();
    const victims = this.random() < 0.5 ? nodes : nodes.filter(() => this.random() < 0.4);
    if (this.random() < 0.7 || victims.length === 0) victims.push(child.pid);
    for (const pid of victims) kill(pid);
    this.report.kills++;
    // If the command itself survived, give it time to finish.
    if (!victims.includes(child.pid)) await Promise.race([ended, sleep(SPAN_MS)]);
    kill(child.pid);
    await ended;
  }

  #nodes() {
    if (!existsSync(this.home)) return [];
    return readdirSync(this.home)
      .map((name) => join(this.home, name, 'pid'))
      .filter((path) => existsSync(path))
      .map((path) => Number(readFileSync(path, 'utf8').split(' ')[0]))
      .filter((pid) => this.#isOurs(pid));
  }

  /** Checks the command line, because another process may have reused the pid. */
  #isOurs(pid) {
    const commandLine = `/proc/${pid}/cmdline`;
    return existsSync(commandLine) && readFileSync(commandLine, 'utf8').includes(this.home);
  }

  replicas() {
    const others = readdirSync(this.home)
      .map((name) => join(this.home, name, 'data'))
      .filter((path) => existsSync(path));
    return [this.workdir, ...others];
  }

  remove() {
    this.#nokv('cluster', 'down', '--yes', '--home', this.home);
    rmSync(this.folder, { recursive: true, force: true });
  }
}

function kill(pid) {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}

function digestOf(program, workdir, asOf) {
  const args = ['migrate', 'verify', '--workdir', workdir, '--as-of', asOf, '--json', '--quiet'];
  const { stdout, stderr } = spawnSync(process.execPath, [program, ...args], { encoding: 'utf8' });
  try {
    return JSON.parse(stdout).data.digest;
  } catch {
    return `no digest: ${stdout}${stderr}`;
  }
}

function randomOf(seed) {
  let state = seed >>> 0;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
}
