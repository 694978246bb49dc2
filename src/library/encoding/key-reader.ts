/** A cursor over the bytes of an ordered key that is being decoded. Other bytes may surround the key. */
export class KeyReader {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  at: number;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.bytes = bytes;
    this.start = this.at = start;
    this.end = end;
  }

  get isAtEnd(): boolean {
    return this.at === this.end;
  }

  /** @throws Error at the end */
  byte(): number {
    if (this.isAtEnd) throw new Error('it ends too early');
    return this.bytes[this.at++] as number;
  }

  /** Returns the error that reports the last byte read as invalid. */
  corruption(): Error {
    return new Error(`byte ${this.at - this.start - 1} does not belong there`);
  }
}
