/**
 * Sends the matches of a query as a file. A browser saves a large file only from a plain GET, which cannot carry the
 * token. The page's own request therefore receives a ticket for that GET, and stays open to report the progress and any
 * error.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import type { RowListing } from '../data/row-listing.js';
import type { Place } from '../shared/messages.js';
import type { Exchange } from './exchange.js';
import { Tickets } from './tickets.js';

const TICKET_MS = 60_000;
const PROGRESS_MS = 200;
const NAME_LENGTH_MAX = 100;

export class Downloads {
  readonly #clock: Clock;
  readonly #tickets: Tickets<(file: Exchange) => void>;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#tickets = new Tickets(clock, TICKET_MS);
  }

  /** Hands the GET of a file to the request that waits for it. Returns false if the ticket is not valid. */
  accept(ticket: string, file: Exchange): boolean {
    const deliver = this.#tickets.redeem(ticket);
    deliver?.(file);
    return deliver !== undefined;
  }

  /** Writes the file. If the page cancels its request, or a row fails, the browser marks the file as failed. */
  async run(page: Exchange, place: Place, listing: RowListing): Promise<void> {
    const file = await this.#file(page);
    const cancel = (): void => file.fail();
    page.signal.addEventListener('abort', cancel);
    let [rows, reportedMs] = [0, this.#clock.monotonicMs()];
    try {
      const disposition = `attachment; filename="${fileNameOf(place)}"`;
      file.begin(200, 'application/x-ndjson', { 'content-disposition': disposition });
      for await (const lines of listing.exportLines()) {
        await file.write(lines.map((line) => `${line}\n`).join(''));
        rows += lines.length;
        if (this.#clock.monotonicMs() - reportedMs < PROGRESS_MS) continue;
        reportedMs = this.#clock.monotonicMs();
        await page.line({ rows });
      }
      file.end();
    } catch (error) {
      const isCancelled = file.signal.aborted;
      file.fail();
      throw isCancelled ? notSaved('the browser has cancelled it') : error;
    } finally {
      page.signal.removeEventListener('abort', cancel);
    }
    await page.line({ rows, isDone: true });
  }

  async #file(page: Exchange): Promise<Exchange> {
    const { promise: arrival, resolve, reject } = Promise.withResolvers<Exchange>();
    const ticket = this.#tickets.issue(resolve);
    const timer = this.#clock.setTimer(TICKET_MS, () => reject(notSaved('the browser has not fetched it')));
    try {
      await page.line({ ticket });
      return await unlessAborted(arrival, page.signal);
    } finally {
      timer.cancel();
      this.#tickets.redeem(ticket);
    }
  }
}

function notSaved(reason: string): NokvError {
  return new NokvError('NOKV_CLOSED', `The file is incomplete: ${reason}`, {
    hint: 'Allow downloads from this page, and try again',
  });
}

/** The name of a collection is the user's text, so only harmless characters of it enter the header. */
function fileNameOf({ path, redis }: Place): string {
  const name = redis === undefined ? path.join('-') : `redis-${redis}`;
  return `${name.replaceAll(/[^\w-]+/g, '_').slice(0, NAME_LENGTH_MAX) || 'rows'}.jsonl`;
}
