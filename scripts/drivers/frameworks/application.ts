/** A temporary project with the packed library, a framework, and files from the guide. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { blocksOf } from '../../../test/docs/markdown.js';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { check, type Run, Violation } from '../chaos/run.js';

const BLOCKS = blocksOf('docs/guides/several-processes.md').map(({ code }) => code);

export class Application {
  readonly path: string;
  readonly env: NodeJS.ProcessEnv;
  readonly #run: Run;

  constructor(run: Run, name: string, variables: Readonly<Record<string, string>>) {
    this.#run = run;
    this.path = join(run.home, name);
    this.env = { ...process.env, NO_COLOR: '1', npm_config_update_notifier: 'false', ...variables };
    this.write('package.json', '{ "private": true, "type": "module" }\n');
  }

  async install(...packages: readonly string[]): Promise<void> {
    // The prepack script would rebuild, and delete dist under other tests that are running from it.
    const packed = await this.exec('npm', 'pack', '--ignore-scripts', '--silent', THIS_BUILD);
    const tarball = `./${packed.trim().split('\n').at(-1)}`;
    await this.exec(
      'npm',
      'install',
      '--ignore-scripts',
      '--no-audit',
      '--no-fund',
      tarball,
      ...packages,
    );
  }

  write(name: string, content: string): void {
    mkdirSync(dirname(join(this.path, name)), { recursive: true });
    writeFileSync(join(this.path, name), content);
  }

  read(name: string): string {
    return readFileSync(join(this.path, name), 'utf8');
  }

  /** Writes the block of the guide whose first line names this file. */
  copyFromGuide(name: string): void {
    const block = BLOCKS.find((code) => code.startsWith(`// ${name}\n`));
    check(block !== undefined, () => `the guide has no file ${name}`);
    this.write(name, block);
  }

  /** Runs the command of the guide that starts with these words. */
  execFromGuide(start: string): Promise<string> {
    const line = BLOCKS.flatMap((code) => code.split('\n')).find((one) => one.startsWith(start));
    check(line !== undefined, () => `the guide has no command "${start}"`);
    return this.exec('sh', '-c', line);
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

/** Sends a request over a new connection, so that each one may reach another process. @throws unless the status is 200 */
export function bodyOf(port: number, path: string, method = 'GET'): Promise<string> {
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, path, method, agent: false }, (response) => {
      text(response).then((body) => {
        if (response.statusCode === 200) resolve(body);
        else
          reject(new Violation(`${path}: status ${response.statusCode}: ${body.slice(0, 1000)}`));
      }, reject);
    })
      .on('error', reject)
      .end();
  });
}
