/**
 * The compressible data set: JSON-like text with fixed field names, words from a small vocabulary, numbers and hashes. Like real JSON,
 * it has many short repetitions, and LZ4 and Snappy shrink it to about half.
 *
 * scripts/bench/rivals/ycsb/values.go produces the same bytes from the same seed. Change both files together.
 */
import type { Prng } from '../base/prng.js';

/** One record. `~` stands for a word, `#` for a decimal digit, and `%` for a hexadecimal digit. */
export const JSON_TEMPLATE =
  '{"package":"~-~","version":"#.##.#-#","architecture":"amd64","maintainer":"~ ~","installedSize":####,' +
  '"depends":["~","~","~"],"description":"~ ~ ~ ~ ~ ~ ~ ~","priority":"optional","checksum":"%%%%%%%%%%%%%%%%%%%%%%%%"}\n';

const VOCABULARY_WORDS = 256;
const LETTERS = 'abcdefghijklmnopqrstuvwxyz';
const DIGITS = '0123456789abcdef';

export class JsonText {
  readonly #prng: Prng;
  readonly #words: readonly string[];

  constructor(prng: Prng) {
    this.#prng = prng;
    this.#words = Array.from({ length: VOCABULARY_WORDS }, () => {
      const length = 3 + prng.below(8);
      return Array.from({ length }, () => LETTERS.charAt(prng.below(LETTERS.length))).join('');
    });
  }

  /** Returns `size` bytes of new records. The last record is cut off. */
  next(size: number): Buffer {
    const value = Buffer.alloc(size);
    for (let at = 0; at < size;) at += value.write(this.#record(), at, 'latin1');
    return value;
  }

  #record(): string {
    const prng = this.#prng;
    return JSON_TEMPLATE.replaceAll(/[~#%]/g, (placeholder) => {
      if (placeholder !== '~') return DIGITS.charAt(prng.below(placeholder === '#' ? 10 : 16));
      // The nested draw makes the first words of the vocabulary the most frequent ones.
      return this.#words[prng.below(1 + prng.below(VOCABULARY_WORDS))] as string;
    });
  }
}
