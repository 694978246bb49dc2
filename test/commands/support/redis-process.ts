/** `nokv redis` as a process on a free port, which ends with the test. */

import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { NokvProcess } from './nokv-process.js';
import { ROOT } from './spawn.js';

export const TLS_CERT = join(ROOT, 'test/support/tls/cert.pem');
export const TLS_KEY = join(ROOT, 'test/support/tls/key.pem');

interface Ready {
  readonly event: 'ready';
  readonly port: number;
  readonly tls_port: number;
  readonly metrics: string | null;
  readonly keys: number;
  readonly nokv_version: string;
}

export interface Stopped {
  readonly status: number | null;
  /** The last line of its output. */
  readonly end: unknown;
}

/** Sends bytes, and gives what comes back until the server closes. */
export function exchange(port: number, bytes: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket: Socket = connect(port, '127.0.0.1', () => socket.end(bytes));
    let text = '';
    socket.on('data', (chunk: Buffer) => (text += chunk.toString('latin1')));
    socket.on('end', () => resolve(text));
    socket.on('error', reject);
  });
}

export class RedisProcess {
  readonly ready: Ready;
  readonly #process: NokvProcess;

  private constructor(running: NokvProcess, ready: Ready) {
    this.#process = running;
    this.ready = ready;
  }

  /** Starts a gateway on a workdir or a cluster, and resolves when it is ready. `descriptors` limits its open files. */
  static async start(
    place: string | { readonly cluster: string } | { readonly 'raft-config': string },
    args: readonly string[] = [],
    env: Record<string, string> = {},
    descriptors?: number,
  ): Promise<RedisProcess> {
    const flags = Object.entries(typeof place === 'string' ? { workdir: place } : place).flatMap(([flag, value]) => [
      `--${flag}`,
      value,
    ]);
    const all = ['redis', '--json', '--quiet', ...flags, '--addr', '127.0.0.1:0', ...args];
    const running = new NokvProcess(all, env, { descriptors });
    return new RedisProcess(running, JSON.parse(await running.line()) as Ready);
  }

  get port(): number {
    return this.ready.port;
  }

  signal(name: 'SIGTERM' | 'SIGINT' | 'SIGKILL' | 'SIGHUP'): void {
    this.#process.child.kill(name);
  }

  /** Waits until the process has ended. */
  async ended(): Promise<Stopped> {
    await this.#process.ended;
    const [, last] = this.#process.lines;
    return {
      status: this.#process.child.exitCode,
      end: last === undefined ? undefined : JSON.parse(last),
    };
  }
}
