/**
 * A real redis-server to compare with, when there is one: REDIS_SERVER names it, or it is found on PATH. It listens on
 * a socket in a directory of its own and keeps nothing.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { has } from '../../support/requires.js';
import type { Answer } from './command-runner.js';
import { RespClient } from './resp-client.js';

export const REDIS_SERVER = process.env['REDIS_SERVER'] ?? 'redis-server';

/** The condition of tests that compare with a real Redis. Replies differ between releases, so only 7.4 counts. */
export function hasRedis(): boolean {
  const { stdout, status } = spawnSync(REDIS_SERVER, ['--version'], { encoding: 'utf8' });
  return has('redis-server 7.4', status === 0 && stdout.includes('v=7.4.'));
}

export class RedisProcess {
  readonly #process: ChildProcess;
  readonly #directory: string;
  readonly #client: RespClient;

  private constructor(child: ChildProcess, directory: string, client: RespClient) {
    this.#process = child;
    this.#directory = directory;
    this.#client = client;
  }

  static async start(...more: string[]): Promise<RedisProcess> {
    const directory = mkdtempSync(join(tmpdir(), 'nokv-redis-'));
    const path = join(directory, 'redis.sock');
    const settings = ['--port', '0', '--unixsocket', path, '--save', '', '--dir', directory];
    const child = spawn(REDIS_SERVER, [...settings, ...more], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    for await (const line of child.stdout as AsyncIterable<Buffer>) {
      if (line.toString().includes('Ready to accept connections')) break;
    }
    return new RedisProcess(child, directory, await RespClient.connect({ path }));
  }

  async run(args: readonly Buffer[]): Promise<Answer> {
    return (await this.#client.pipeline([args]))[0]!.answer;
  }

  async stop(): Promise<void> {
    this.#client.close();
    const ended = once(this.#process, 'exit');
    this.#process.kill();
    await ended;
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
