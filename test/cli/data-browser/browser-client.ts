/** Calls the server of the data browser as its page does. */

import { onTestFinished } from 'vitest';
import type {
  Anchor,
  Calls,
  ListedRow,
  Problem,
  Query,
  RowsEvent,
} from '../../../src/cli/data-browser/shared/messages.js';
import { type BrowserOptions, startBrowser } from '../../../src/cli/data-browser/start.js';

export const FIRST: Anchor = { kind: 'first', at: '' };

export const queryOf = (path: string[], more: Partial<Query> = {}): Query => ({
  place: { path },
  values: [],
  isDescending: false,
  where: [],
  text: '',
  ...more,
});

export class BrowserClient {
  readonly origin: string;
  readonly token: string;

  constructor(link: string) {
    const url = new URL(link);
    this.origin = url.origin;
    this.token = url.hash.slice('#token='.length);
  }

  /** Starts a server in this process. It stops when the test ends. */
  static async start(workdir: string, write = true): Promise<BrowserClient> {
    const browser = await startBrowser({ workdir, write, port: 0 } as BrowserOptions);
    onTestFinished(() => browser.stop());
    return new BrowserClient(browser.link);
  }

  post(name: string, request: unknown, signal?: AbortSignal): Promise<Response> {
    const headers = { authorization: `Bearer ${this.token}` };
    const init = { method: 'POST', headers, body: JSON.stringify(request), signal: signal ?? null };
    return fetch(`${this.origin}/api/${name}`, init);
  }

  /** Rejects with an error that has the fields of the problem. */
  async call<N extends keyof Calls>(name: N, request: Parameters<Calls[N]>[0]): Promise<ReturnType<Calls[N]>> {
    const response = await this.post(name, request);
    const result: unknown = await response.json();
    if (!response.ok) throw errorOf((result as { problem: Problem }).problem);
    return result as ReturnType<Calls[N]>;
  }

  async *lines<E>(name: string, request: unknown, signal?: AbortSignal): AsyncGenerator<E> {
    const response = await this.post(name, request, signal);
    let rest = '';
    for await (const text of response.body!.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split('\n');
      rest = lines.pop()!;
      for (const line of lines) yield JSON.parse(line) as E;
    }
    if (rest !== '') yield JSON.parse(rest) as E;
  }

  /** Returns the rows in the order of the query, with the last value of every other field of the events. */
  async page(query: Query, anchor = FIRST, limit = 50): Promise<RowsEvent & { rows: ListedRow[] }> {
    const rows: ListedRow[] = [];
    let last: RowsEvent = {};
    for await (const event of this.lines<RowsEvent>('rows', { query, anchor, limit })) {
      if (event.problem !== undefined) throw errorOf(event.problem);
      rows.push(...(event.rows ?? []));
      last = { ...last, ...event };
    }
    return {
      ...last,
      rows: anchor.kind === 'before' || anchor.kind === 'last' ? rows.reverse() : rows,
    };
  }

  /** Reads the first row at or after a key, with the place that an edit needs. */
  async row(query: Query, key: string) {
    const { info, rows } = await this.page(query, { kind: 'key', at: key }, 1);
    const place = {
      ...query.place,
      keyEncoding: info!.keyEncoding,
      valueEncoding: info!.valueEncoding,
    };
    return { place, row: (await this.call('row', { place, id: rows[0]!.id }))! };
  }

  /** Returns a function that saves the row as it was read, with a replacement in its text. */
  async editor(query: Query, key: string) {
    const { place, row } = await this.row(query, key);
    return (from: string, to: string) =>
      this.call('save', {
        place,
        row,
        value: { form: row.form, text: row.text.replace(from, to) },
      });
  }
}

const errorOf = (problem: Problem): Error => Object.assign(new Error(problem.message), problem);
