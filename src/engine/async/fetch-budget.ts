/**
 * Bounds the memory that asynchronous reads hold for fetched bytes, however many callers there are. A read that does
 * not fit waits, in the order of arrival, and has no buffer meanwhile.
 *
 * A read keeps its bytes until it ends, and may need more on the way. Reads that hold memory could therefore wait for
 * each other forever. To prevent that, the oldest holder never waits, so the budget can be exceeded by the bytes of one
 * read.
 */

import { Fifo } from '../../base/fifo.js';

interface Claim {
  readonly reader: object;
  readonly bytes: number;
  readonly grant: () => void;
}

export class FetchBudget {
  readonly #bytesMax: number;
  /** The bytes of each holder, oldest holder first. */
  readonly #holders = new Map<object, number>();
  /**
   * The claims of holders that need more. They are served before new reads, because they are closer to giving memory
   * back.
   */
  readonly #growing = new Map<object, Claim>();
  readonly #waiting = new Fifo<Claim>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Adds `bytes` to what `reader` holds. Returns a promise if the reader has to wait for them. A reader makes one claim
   * at a time.
   */
  take(reader: object, bytes: number): Promise<void> | undefined {
    const isHolder = this.#holders.has(reader);
    const isNext = isHolder || (this.#growing.size === 0 && this.#waiting.first === undefined);
    if (isNext && this.#tryTake(reader, bytes)) return undefined;
    return new Promise((grant) => {
      if (isHolder) this.#growing.set(reader, { reader, bytes, grant });
      else this.#waiting.push({ reader, bytes, grant });
    });
  }

  /** Gives back everything that `reader` holds. */
  release(reader: object): void {
    this.#bytes -= this.#holders.get(reader) ?? 0;
    this.#holders.delete(reader);
    if (this.#growing.size > 0) this.#serveHolders();
    while (this.#growing.size === 0) {
      const claim = this.#waiting.first;
      if (claim === undefined || !this.#tryTake(claim.reader, claim.bytes)) return;
      this.#waiting.shift();
      claim.grant();
    }
  }

  #serveHolders(): void {
    const oldest = this.#growing.get(this.#oldest() as object);
    if (oldest !== undefined) this.#tryGrow(oldest);
    for (const claim of this.#growing.values()) if (!this.#tryGrow(claim)) return;
  }

  #tryGrow({ reader, bytes, grant }: Claim): boolean {
    if (!this.#tryTake(reader, bytes)) return false;
    this.#growing.delete(reader);
    grant();
    return true;
  }

  #tryTake(reader: object, bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax && (this.#oldest() ?? reader) !== reader) return false;
    this.#holders.set(reader, (this.#holders.get(reader) ?? 0) + bytes);
    this.#bytes += bytes;
    return true;
  }

  #oldest(): object | undefined {
    const [oldest] = this.#holders.keys();
    return oldest;
  }
}
