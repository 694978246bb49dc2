/** A temporary project with the packed library, a framework, and files from the guide. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type Agent, request } from 'node:http';
import { delimiter, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { blocksOf } from '../../../test/docs/markdown.js';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { check, codeOf, type Run, Violation } from '../chaos/run.js';

const BLOCKS = blocksOf('docs/guides/frameworks.md').map(({ code }) => code);

/** Returns the command of the guide that starts with these words. */
export function commandOf(start: string): string {
  const line = BLOCKS.flatMap((code) => code.split('\n')).find((one) => one.startsWith(start));
  check(line !== undefined, () => `the guide has no command "${start}"`);
  return line;
}

export class Application {
  readonly path: string;
  readonly env: NodeJS.ProcessEnv;
  readonly #run: Run;

  constructor(run: Run, name: string, port: number, variables: Readonly<Record<string, string>>) {
    this.#run = run;
    this.path = join(run.home, name);
    this.env = {
      ...process.env,
      PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`,
      // Under vitest, these variables would make a framework build for tests.
      ...{ NODE_ENV: undefined, TEST: undefined, VITEST: undefined },
      ...{ NO_COLOR: '1', DO_NOT_TRACK: '1', npm_config_update_notifier: 'false' },
      ...{ HOST: '127.0.0.1', HOSTNAME: '127.0.0.1', PORT: String(port) },
      DATA_DIR: `${this.path}-data`,
      ...variables,
    };
    this.write('package.json', '{ "private": true, "type": "module" }\n');
  }

  async install(...packages: readonly string[]): Promise<void> {
    // The prepack script would rebuild, and delete dist under other tests that are running from it.
    const packed = await this.exec('npm', 'pack', '--ignore-scripts', '--silent', THIS_BUILD);
    const tarball = `./${packed.trim().split('\n').at(-1)}`;
    await this.exec('npm', 'install', '--ignore-scripts', '--no-audit', '--no-fund', tarball, ...packages);
  }

  write(name: string, content: string): void {
    mkdirSync(dirname(join(this.path, name)), { recursive: true });
    writeFileSync(join(this.path, name), content);
  }

  read(name: string): string {
    return readFileSync(join(this.path, name), 'utf8');
  }

  /** Writes the block of the guide whose first line names this file. */
  copyFromGuide(name: string, target = name): void {
    const block = BLOCKS.find((code) => code.startsWith(`// ${name}\n`));
    check(block !== undefined, () => `the guide has no file ${name}`);
    this.write(target, block);
  }

  /** Runs the command of the guide that starts with these words. */
  execFromGuide(start: string): Promise<string> {
    return this.exec('sh', '-c', commandOf(start));
  }

  /**
   * Runs a server during `work`, which starts once the server has printed `ready`, and then kills it. The server has a
   * process group of its own, because it may start further processes.
   */
  async serve(line: string, ready: string, work: () => Promise<void>): Promise<void> {
    const run = this.#run;
    run.progress(line);
    const child = spawn('sh', ['-c', line], { cwd: this.path, env: this.env, detached: true });
    const closed = once(child, 'close');
    const kill = (): void => {
      try {
        process.kill(-child.pid!, 'SIGKILL');
      } catch (error) {
        if (codeOf(error) !== 'ESRCH') throw error;
      }
    };
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => (output += text));
    }
    process.on('exit', kill);
    try {
      await run.until(`"${line}" is ready`, () => {
        check(child.exitCode === null, () => `"${line}" has ended:\n${output}`);
        return output.includes(ready);
      });
      await work();
      check(!/NOKV_|FATAL/.test(output), () => `"${line}" has logged an error:\n${output}`);
    } finally {
      run.note(output);
      kill();
      process.off('exit', kill);
      await closed;
    }
  }

  /** Returns the standard output. @throws Violation if the command fails */
  exec(file: string, ...args: readonly string[]): Promise<string> {
    const line = [file, ...args].join(' ');
    this.#run.progress(line);
    return new Promise((resolve, reject) => {
      execFile(file, args, { cwd: this.path, env: this.env }, (error, stdout, stderr) => {
        this.#run.note(stdout + stderr);
        if (error === null) resolve(stdout);
        else reject(new Violation(`"${line}" failed:\n${(stdout + stderr).slice(-4000)}`));
      });
    });
  }
}

/**
 * Without an agent, each request has a new connection, and so may reach another process. @throws unless the status is
 * 200
 */
export function bodyOf(port: number, path: string, method = 'GET', agent: Agent | false = false): Promise<string> {
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, path, method, agent }, (response) => {
      text(response).then((body) => {
        if (response.statusCode === 200) resolve(body);
        else reject(new Violation(`${path}: status ${response.statusCode}: ${body.slice(0, 1000)}`));
      }, reject);
    })
      .on('error', reject)
      .end();
  });
}
