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
  readonly owner: object;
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
   * Adds `bytes` to what `owner` holds. Returns a promise if the owner has to wait for them. An owner makes one claim
   * at a time.
   */
  take(owner: object, bytes: number): Promise<void> | undefined {
    const isHolder = this.#holders.has(owner);
    const isNext = isHolder || (this.#growing.size === 0 && this.#waiting.first === undefined);
    if (isNext && this.#tryTake(owner, bytes)) return undefined;
    return new Promise((grant) => {
      if (isHolder) this.#growing.set(owner, { owner, bytes, grant });
      else this.#waiting.push({ owner, bytes, grant });
    });
  }

  /** Gives back everything that `owner` holds. */
  release(owner: object): void {
    this.#bytes -= this.#holders.get(owner) ?? 0;
    this.#holders.delete(owner);
    if (this.#growing.size > 0) this.#serveHolders();
    while (this.#growing.size === 0) {
      const claim = this.#waiting.first;
      if (claim === undefined || !this.#tryTake(claim.owner, claim.bytes)) return;
      this.#waiting.shift();
      claim.grant();
    }
  }

  #serveHolders(): void {
    const oldest = this.#growing.get(this.#oldest() as object);
    if (oldest !== undefined) this.#tryGrow(oldest);
    for (const claim of this.#growing.values()) if (!this.#tryGrow(claim)) return;
  }

  #tryGrow({ owner, bytes, grant }: Claim): boolean {
    if (!this.#tryTake(owner, bytes)) return false;
    this.#growing.delete(owner);
    grant();
    return true;
  }

  #tryTake(owner: object, bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax && (this.#oldest() ?? owner) !== owner) return false;
    this.#holders.set(owner, (this.#holders.get(owner) ?? 0) + bytes);
    this.#bytes += bytes;
    return true;
  }

  #oldest(): object | undefined {
    const [oldest] = this.#holders.keys();
    return oldest;
  }
}
