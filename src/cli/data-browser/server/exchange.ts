/** One HTTP request and its response. */

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { NokvError } from '../../../base/errors.js';
import { formatBytes } from '../../../base/text/units.js';
import { securityHeaders } from './access.js';

export class Exchange {
  readonly request: IncomingMessage;
  /** Aborts when the connection ends, which is how the page cancels a request. */
  readonly signal: AbortSignal;
  readonly #response: ServerResponse;

  constructor(request: IncomingMessage, response: ServerResponse) {
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    this.request = request;
    this.signal = closed.signal;
    this.#response = response;
  }

  get hasBegun(): boolean {
    return this.#response.headersSent;
  }

  /** @throws (rejects) NokvError NOKV_INVALID as soon as the body is known to exceed `bytesMax` */
  async body(bytesMax: number): Promise<string> {
    const chunks: Buffer[] = [];
    const declared = Number(this.request.headers['content-length'] ?? 0);
    let bytes = 0;
    if (declared <= bytesMax) {
      for await (const chunk of this.request.iterator({ destroyOnReturn: false })) {
        if ((bytes += (chunk as Buffer).length) > bytesMax) break;
        chunks.push(chunk as Buffer);
      }
    }
    if (Math.max(bytes, declared) <= bytesMax) return Buffer.concat(chunks).toString();
    this.#response.setHeader('connection', 'close');
    throw new NokvError('NOKV_INVALID', `The request is larger than ${formatBytes(bytesMax)}`, {
      hint: 'Use "nokv put --value-file" for a large value',
    });
  }

  begin(status: number, type: string, headers: Readonly<Record<string, string>> = {}): void {
    const own = { 'content-type': `${type}; charset=utf-8` };
    this.#response.writeHead(status, { ...securityHeaders(), ...own, ...headers });
  }

  /** Waits while the client reads more slowly than the server writes. @throws (rejects) if the connection has ended */
  async write(text: string): Promise<void> {
    const { signal } = this;
    signal.throwIfAborted();
    if (!this.#response.write(text)) await once(this.#response, 'drain', { signal });
  }

  /** Writes one line of a JSON Lines response. */
  line(event: object): Promise<void> {
    if (!this.hasBegun) this.begin(200, 'application/x-ndjson');
    return this.write(`${JSON.stringify(event)}\n`);
  }

  end(text = ''): void {
    this.#response.end(text);
  }

  json(status: number, value: unknown): void {
    const text = JSON.stringify(value);
    this.begin(status, 'application/json');
    this.end(text);
  }

  /** Ends the connection within the response, so that the browser marks a download as failed. */
  fail(): void {
    this.#response.destroy();
  }
}
