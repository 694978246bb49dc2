/**
 * The client programs of redis-sentinel.mjs. Each gets the ports of the Sentinels as arguments, and sets `NAME:N` to N
 * for N = 0, 1 and so on, with its library's default settings. It prints N when the write is acknowledged, and goes on
 * to the next number after an error.
 */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const LOG_CHARACTERS = 2000;

const fileOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const succeeds = (program, args, cwd) => spawnSync(program, args, { cwd }).status === 0;

/**
 * For each client, a function that returns its command, or undefined if it is not installed. It may build into the
 * given folder.
 */
export const CLIENTS = {
  ioredis: () => [process.execPath, fileOf('write.mjs'), 'ioredis'],
  'node-redis': () => [process.execPath, fileOf('write.mjs'), 'node-redis'],
  'redis-py': () => (succeeds('python3', ['-c', 'import redis']) ? ['python3', fileOf('write.py')] : undefined),
  'go-redis': (scratch) => {
    const [module, program] = [process.env['GO_REDIS_MODULE'], join(scratch, 'write')];
    const build = ['build', '-o', program, fileOf('write.go')];
    return module !== undefined && succeeds('go', build, module) ? [program] : undefined;
  },
  jedis: (scratch) => {
    const classes = `${scratch}:${process.env['CLASSPATH']}`;
    const isBuilt = succeeds('javac', ['-d', scratch, fileOf('Write.java')]);
    return isBuilt ? ['java', '-cp', classes, 'Write'] : undefined;
  },
};

export class Writer {
  /** The numbers of the acknowledged writes, as text. */
  acknowledged = [];
  /** The longest time between two acknowledgements. The driver resets it. */
  longestPauseMs = 0;
  /** The end of the program's error output. */
  log = '';
  isRunning = true;
  #child;
  #closed;

  constructor(name, [program, ...args], ports) {
    this.name = name;
    const child = spawn(program, [...args, ...ports.map(String)]);
    const kill = () => child.kill('SIGKILL');
    process.once('exit', kill);
    this.#child = child;
    this.#closed = once(child, 'close').then(() => {
      this.isRunning = false;
      process.off('exit', kill);
    });
    child.stderr.on('data', (text) => (this.log = `${this.log}${text}`.slice(-LOG_CHARACTERS)));
    let lastMs = performance.now();
    createInterface(child.stdout).on('line', (number) => {
      const nowMs = performance.now();
      this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - lastMs);
      lastMs = nowMs;
      this.acknowledged.push(number);
    });
  }

  stop() {
    this.#child.kill('SIGKILL');
    return this.#closed;
  }
}
