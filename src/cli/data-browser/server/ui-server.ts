/**
 * The HTTP server of `nokv ui`. It listens on loopback only, and access.ts has its checks.
 *
 *   GET  /, /page.js, /page.css, /icon.svg   the page, which holds no data
 *   POST /api/session                        exchanges the ticket of `launchLink` for the token
 *   POST /api/NAME                           the calls of shared/messages.ts; they need the token
 *   GET  /download/TICKET                    the file of a download
 */

import { createServer } from 'node:http';
import type { Clock } from '../../../base/env.js';
import { KIB } from '../../../base/limits.js';
import { closeServer, listen } from '../../../env/net/http-listener.js';
import { newToken } from '../../../env/shared-secret.js';
import { refineCorruptionHint } from '../../command/corruption-hint.js';
import { problemOf } from '../data/problem.js';
import { REQUEST_BYTES_MAX } from '../shared/limits.js';
import type { Problem } from '../shared/messages.js';
import { hasToken, isOwnRequest, securityHeaders } from './access.js';
import { Exchange } from './exchange.js';
import { pageFiles } from './page-files.js';
import { isRoute, parseRequest } from './requests.js';
import { type Browsed, Routes } from './routes.js';
import { Tickets } from './tickets.js';

const HOST = '127.0.0.1';
/** A browser that is not running yet may take this long to start. */
const LAUNCH_MS = 120_000;
const DOWNLOAD_PATH = '/download/';
const API_PATH = '/api/';

const ICON =
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><rect width="32" height="32" rx="8" fill="#2563eb"/>' +
  '<path d="M8 10h4m4 0h8M8 16h4m4 0h8M8 22h4m4 0h8" stroke="#fff" stroke-width="3" stroke-linecap="round"/></svg>';

const LINK_HINT = 'Open the whole link that "nokv ui" has printed. Each start has a new one';
const NO_TOKEN: Problem = {
  code: 'NOKV_DENIED',
  message: 'This page needs the token of its link',
  hint: LINK_HINT,
};
const FOREIGN: Problem = {
  code: 'NOKV_DENIED',
  message: 'The request comes from another site, or names another host',
  hint: LINK_HINT,
};
const NO_ROUTE: Problem = {
  code: 'NOKV_NOT_FOUND',
  message: 'There is no such page',
  hint: LINK_HINT,
};

export class UiServer {
  readonly #token = newToken();
  readonly #files = pageFiles();
  readonly #launches: Tickets<true>;
  readonly #routes: Routes;
  readonly #server = createServer((request, response) => {
    void this.#answerOrFail(new Exchange(request, response));
  });
  #port = 0;

  private constructor(clock: Clock, browsed: Browsed) {
    this.#launches = new Tickets(clock, LAUNCH_MS);
    this.#routes = new Routes(clock, browsed);
  }

  /**
   * Port 0 picks a free port. The caller closes the target after the server. @throws (rejects) IoError if it cannot
   * listen
   */
  static async start(clock: Clock, browsed: Browsed, port: number): Promise<UiServer> {
    const server = new UiServer(clock, browsed);
    server.#port = await listen(server.#server, HOST, port);
    return server;
  }

  get port(): number {
    return this.#port;
  }

  /** The link with the lasting token. A browser does not send the fragment, so the token enters no log. */
  get link(): string {
    return `http://${HOST}:${this.#port}/#token=${this.#token}`;
  }

  /**
   * Returns a link that works once. Other users can read the arguments of a browser's process, so those must not hold
   * the token.
   */
  launchLink(): string {
    return `http://${HOST}:${this.#port}/#ticket=${this.#launches.issue(true)}`;
  }

  async #answerOrFail(exchange: Exchange): Promise<void> {
    try {
      await this.#answer(exchange);
    } catch (error) {
      if (exchange.signal.aborted) return;
      await refineCorruptionHint(error);
      const problem = problemOf(error);
      if (exchange.hasBegun) exchange.end(`${JSON.stringify({ problem })}\n`);
      else exchange.json(problem.code === 'NOKV_INTERNAL' ? 500 : 400, { problem });
    }
  }

  async #answer(exchange: Exchange): Promise<void> {
    const { method, headers, url = '' } = exchange.request;
    if (!isOwnRequest(headers)) return exchange.json(403, { problem: FOREIGN });
    if (method === 'GET') return this.#answerGet(url, exchange);
    const name = method === 'POST' && url.startsWith(API_PATH) ? url.slice(API_PATH.length) : '';
    if (!isRoute(name)) return exchange.json(404, { problem: NO_ROUTE });
    if (name === 'session') {
      const { ticket } = parseRequest(name, await exchange.body(KIB));
      if (this.#launches.redeem(ticket)) return exchange.json(200, { token: this.#token });
    } else if (hasToken(headers, this.#token)) {
      return this.#routes.answer(name, await exchange.body(REQUEST_BYTES_MAX), exchange);
    }
    exchange.json(401, { problem: NO_TOKEN });
  }

  #answerGet(url: string, exchange: Exchange): void {
    const send = (type: string, text: string, headers?: Record<string, string>): void => {
      exchange.begin(200, type, headers);
      exchange.end(text);
    };
    const { html, script, style } = this.#files;
    const [path = ''] = url.split('?');
    if (path === '/') {
      const nonce = newToken();
      send('text/html', html.replace('STYLE_NONCE', nonce), securityHeaders(nonce));
    } else if (path === '/page.js') {
      send('text/javascript', script);
    } else if (path === '/page.css') {
      send('text/css', style);
    } else if (path === '/icon.svg') {
      send('image/svg+xml', ICON);
    } else if (
      !path.startsWith(DOWNLOAD_PATH) ||
      !this.#routes.downloads.accept(path.slice(DOWNLOAD_PATH.length), exchange)
    ) {
      exchange.json(404, { problem: NO_ROUTE });
    }
  }

  /** Cancels the reads, and waits for an edit that has begun. */
  async close(): Promise<void> {
    await closeServer(this.#server);
    await this.#routes.editor.settled();
  }
}
