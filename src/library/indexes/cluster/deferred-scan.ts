/** A scan in a cluster transaction that can open only after the earlier writes of the transaction have been applied. */

import { arrayOf } from '../../../base/rows/scan-helpers.js';
import type { RowScan } from '../host.js';

export class DeferredScan<R> implements RowScan<R> {
  #scan: Promise<RowScan<R>>;

  constructor(scan: Promise<RowScan<R>>) {
    this.#scan = handled(scan);
  }

  async next(): Promise<R | undefined> {
    return (await this.#scan).next();
  }

  async take(count: number): Promise<R[]> {
    return (await this.#scan).take(count);
  }

  seek(key: unknown): void {
    this.#later((scan) => scan.seek(key));
  }

  close(): void {
    this.#later((scan) => scan.close());
  }

  #later(call: (scan: RowScan<R>) => void): void {
    this.#scan = handled(
      this.#scan.then((scan) => {
        call(scan);
        return scan;
      }),
    );
  }

  toArray(): Promise<R[]> {
    return arrayOf(this);
  }

  async *[Symbol.asyncIterator](): AsyncIterator<R, void, void> {
    yield* await this.#scan;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** The next read of the scan reports a failure, so a scan that is never read must not cause an unhandled rejection. */
export function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return promise;
}
