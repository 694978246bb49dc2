/** Answers the calls of the page. The server has checked their token. */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { readCatalog, readSizes } from '../data/catalog.js';
import type { Overview } from '../data/overview.js';
import { RowEditor } from '../data/row-editor.js';
import { openTable, RowListing } from '../data/row-listing.js';
import type { Target } from '../data/target.js';
import { valueLogOf, type WorkdirTree } from '../data/workdir-tree.js';
import type { Calls, Query, Status, Streams } from '../shared/messages.js';
import { Downloads } from './downloads.js';
import type { Exchange } from './exchange.js';
import { parseRequest, type RequestOf } from './requests.js';

type CallName = Exclude<keyof Calls, 'session'>;
type Handlers = {
  readonly [N in CallName]: (
    request: RequestOf<N>,
    signal: AbortSignal,
  ) => ReturnType<Calls[N]> | Promise<ReturnType<Calls[N]>>;
};

export interface Browsed {
  readonly target: Target;
  readonly overview: Overview;
  /** Undefined for a cluster. */
  readonly tree: WorkdirTree | undefined;
  readonly mayWrite: boolean;
}

export class Routes {
  readonly downloads: Downloads;
  readonly editor: RowEditor;
  readonly #clock: Clock;
  readonly #browsed: Browsed;
  readonly #handlers: Handlers;

  constructor(clock: Clock, browsed: Browsed) {
    const { target, overview, mayWrite } = browsed;
    const editor = new RowEditor(target, clock, mayWrite);
    this.downloads = new Downloads(clock);
    this.editor = editor;
    this.#clock = clock;
    this.#browsed = browsed;
    this.#handlers = {
      status: () => this.#status(),
      catalog: (_, signal) => target.read((store) => readCatalog(store, signal)),
      count: ({ query }, signal) =>
        target.read(async (store) => (await openTable(store, query.place)).count(query, signal)),
      reread: ({ query, ids }, signal) => this.#list(query, signal, (rows) => rows.reread(ids)),
      row: ({ place, id, from }) => editor.read(place, id, from),
      preview: (edit) => editor.preview(edit),
      save: (edit) => editor.save(edit),
      previewRevert: ({ number }) => editor.previewRevert(number),
      revert: ({ number }) => editor.revert(number),
      dismiss: ({ number }) => {
        editor.dismiss(number);
        return null;
      },
      sizes: (_, signal) => target.read((store) => readSizes(store, clock, signal)),
      storage: (_, signal) => overview.storage(signal),
      space: (_, signal) => overview.space(signal),
      health: ({ isThorough }, signal) => overview.health(isThorough, signal),
      tree: () => this.#tree().read(),
      table: ({ number }, signal) => this.#tree().table(number, signal),
      checkTables: (_, signal) => this.#tree().check(signal),
      valueLog: async (_, signal) => valueLogOf(await overview.valueLog(signal)),
    };
  }

  #tree(): WorkdirTree {
    if (this.#browsed.tree !== undefined) return this.#browsed.tree;
    throw new NokvError('NOKV_INVALID', 'Cannot show the tree of a cluster: each store has its own', {
      hint: 'Run "nokv ui --workdir DIR" on the machine of a store',
    });
  }

  #status(): Status {
    const { target, mayWrite } = this.#browsed;
    const { editor } = this;
    const { kind, name } = target;
    return { kind, name, mayWrite, refusal: editor.refusal(), lastEdit: editor.lastEdit };
  }

  /** @throws (rejects) the error of the call, possibly after the response has begun */
  async answer(name: CallName | keyof Streams, body: string, exchange: Exchange): Promise<void> {
    if (name === 'rows') {
      await this.#rows(parseRequest(name, body), exchange);
    } else if (name === 'download') {
      const { query } = parseRequest(name, body);
      await this.#list(query, exchange.signal, (listing) => this.downloads.run(exchange, query.place, listing));
    } else {
      return exchange.json(200, await this.#call(name, parseRequest(name, body), exchange.signal));
    }
    exchange.end();
  }

  #call<N extends CallName>(name: N, request: RequestOf<N>, signal: AbortSignal): unknown {
    return this.#handlers[name](request, signal);
  }

  #rows({ query, anchor, limit }: RequestOf<'rows'>, exchange: Exchange): Promise<void> {
    return this.#browsed.target.read(async (store) => {
      const table = await openTable(store, query.place);
      // The indexes and encodings are sent first, so that the page can show its controls even if the query fails.
      await exchange.line({ info: table.info });
      const listing = new RowListing(table, query, this.#clock, exchange.signal);
      for await (const event of listing.page(anchor, limit)) await exchange.line(event);
    });
  }

  #list<T>(query: Query, signal: AbortSignal, work: (rows: RowListing) => Promise<T>): Promise<T> {
    return this.#browsed.target.read(async (store) =>
      work(new RowListing(await openTable(store, query.place), query, this.#clock, signal)),
    );
  }
}
