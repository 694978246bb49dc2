/**
 * A real S3 server on loopback (`rclone serve s3` over a temporary directory), and a proxy in front of it that injects
 * faults.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';

export const BUCKET = 'backups';
export const CREDENTIALS = {
  accessKeyId: 'test-key',
  secretAccessKey: 'not/a+real/Secret',
} as const;

export interface S3Server {
  readonly endpoint: string;
  stop(): Promise<void>;
}

export async function startS3Server(): Promise<S3Server> {
  const root = mkdtempSync(join(tmpdir(), 'nokv-s3-'));
  mkdirSync(join(root, 'data', BUCKET), { recursive: true });
  const key = `${CREDENTIALS.accessKeyId},${CREDENTIALS.secretAccessKey}`;
  const args = ['serve', 's3', join(root, 'data'), '--addr', '127.0.0.1:0', '--auth-key', key];
  // Without a configuration and the user's variables, rclone knows no remote that it could contact.
  const child = spawn('rclone', [...args, '--config', join(root, 'rclone.conf')], {
    env: { PATH: process.env['PATH'], HOME: root },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = once(child, 'exit');
  const endpoint = await new Promise<string>((resolve, reject) => {
    let output = '';
    child.stderr.on('data', (text: Buffer) => {
      if (output.length < 10_000) output += text.toString();
      const [url] = /http:\/\/127\.0\.0\.1:\d+(?=\/)/.exec(output) ?? [];
      if (url !== undefined) resolve(url);
    });
    exited.then(() => reject(new Error(`rclone has exited: ${output}`)), reject);
  });
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exited;
    rmSync(root, { recursive: true, force: true });
  };
  return { endpoint, stop };
}

export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Buffer | string;
}

export interface Exchange {
  /** The method and the URL, such as `PUT /backups/a?partNumber=1`. */
  readonly line: string;
  readonly response: ServerResponse;
  /** Sends the request to the real server. */
  forward(): Promise<Answer>;
}

/** Returns the answer, or undefined if it has dealt with the response itself. */
export type Fault = (exchange: Exchange) => Answer | undefined | Promise<Answer | undefined>;

export const s3Error = (status: number, code: string, message = code): Answer => ({
  status,
  body: `<?xml version="1.0"?><Error><Code>${code}</Code><Message>${message}</Message></Error>`,
});

export class FaultyProxy {
  /** The lines of all requests so far. */
  readonly lines: string[] = [];
  readonly #faults: { readonly pattern: RegExp; readonly fault: Fault; times: number }[] = [];
  readonly #server = createServer((incoming, response) => {
    this.#handle(incoming, response).catch(() => response.destroy());
  });
  readonly #upstream: string;

  private constructor(upstream: string) {
    this.#upstream = upstream;
  }

  static async start(upstream: string): Promise<FaultyProxy> {
    const proxy = new FaultyProxy(upstream);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /**
   * Applies a fault to the next `times` requests whose line matches. Faults apply in the order in which they were
   * added.
   */
  inject(pattern: RegExp, fault: Fault, times = 1): void {
    this.#faults.push({ pattern, fault, times });
  }

  reset(): void {
    this.#faults.length = 0;
    this.lines.length = 0;
  }

  count(pattern: RegExp): number {
    return this.lines.filter((line) => pattern.test(line)).length;
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #handle(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url, headers } = incoming;
    const line = `${method} ${url}`;
    const sent = await buffer(incoming);
    this.lines.push(line);
    const forward = async (): Promise<Answer> => {
      const outgoing = request(this.#upstream, { method, path: url, headers, agent: false });
      const [reply] = (await once(outgoing.end(sent), 'response')) as [IncomingMessage];
      return { status: reply.statusCode ?? 0, headers: reply.headers, body: await buffer(reply) };
    };
    const due = this.#faults.find(({ pattern, times }) => times > 0 && pattern.test(line));
    if (due !== undefined) due.times--;
    const answer = await (due === undefined ? forward() : due.fault({ line, response, forward }));
    if (answer !== undefined) response.writeHead(answer.status, answer.headers).end(answer.body);
  }
}
