/** Finds the key ranges that PD's routing table does not cover, for the cluster page. */
import type { AlarmView } from './view-types.js';

type Bound = Uint8Array | undefined;

const LISTED_MAX = 5;

export class KeyGaps {
  readonly #show: (key: Uint8Array) => string;
  readonly #gaps: string[] = [];
  /** The end of the last visited region. It is undefined before the first region, and after one without an upper bound. */
  #end: Bound;
  #isAtEnd = false;

  constructor(show: (key: Uint8Array) => string) {
    this.#show = show;
  }

  /** Call this for each region, in key order. */
  visit({ start, end }: { readonly start: Bound; readonly end: Bound }): void {
    if (start !== undefined && (this.#end === undefined || Buffer.compare(this.#end, start) < 0))
      this.#gaps.push(`${this.#from} to before ${this.#show(start)}`);
    this.#end = end;
    this.#isAtEnd = end === undefined;
  }

  get #from(): string {
    return `from ${this.#end === undefined ? 'the first key' : this.#show(this.#end)}`;
  }

  /** Returns one alarm for all gaps, or none. */
  alarms(): AlarmView[] {
    const gaps = this.#isAtEnd ? this.#gaps : [...this.#gaps, `${this.#from} to the last key`];
    if (gaps.length === 0) return [];
    const more = gaps.length > LISTED_MAX ? `; and ${gaps.length - LISTED_MAX} more ranges` : '';
    const text = `no region leader has reported these keys: ${gaps.slice(0, LISTED_MAX).join('; ')}${more}`;
    const help =
      'This is normal for a few seconds after a start or a split. ' +
      'If it lasts, start the stores that are down, and run: nokv doctor --cluster ADDRESSES';
    return [{ kind: 'keys-unserved', severity: 'failure', text, help, ageMs: 0 }];
  }
}
