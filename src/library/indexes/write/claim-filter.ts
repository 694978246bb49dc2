/**
 * A Bloom filter of claims. Its size is fixed, so it passes more absent claims as it fills: about 0.4 % with five
 * million claims.
 */
const BITS_LOG2 = 26;
const PROBES = 4;

/** The claims that the passes over the rows under one version of the definition have seen. */
export interface SeenClaims {
  readonly version: number;
  readonly filter: ClaimFilter;
  /** True once a pass has reached its end. */
  isComplete: boolean;
}

export class ClaimFilter {
  readonly #bits = new Uint8Array(2 ** BITS_LOG2 / 8);

  add(claim: string): void {
    const bits = this.#bits;
    for (const bit of bitsOf(claim)) bits[bit >>> 3] = (bits[bit >>> 3] as number) | (1 << (bit & 7));
  }

  mayHave(claim: string): boolean {
    return bitsOf(claim).every((bit) => ((this.#bits[bit >>> 3] as number) & (1 << (bit & 7))) !== 0);
  }
}

/** Derives the probes from two multiplicative hashes. */
function bitsOf(claim: string): number[] {
  let first = 1;
  let step = 1;
  for (let i = 0; i < claim.length; i++) {
    const byte = claim.charCodeAt(i);
    first = Math.imul(first ^ (first >>> 15) ^ byte, 0x9e3779b1);
    step = Math.imul(step ^ (step >>> 13) ^ byte, 0x85ebca6b);
  }
  const bits: number[] = [];
  for (let i = 0; i < PROBES; i++) bits.push((first + i * step) >>> (32 - BITS_LOG2));
  return bits;
}
