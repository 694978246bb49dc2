/** A cursor over the bytes of an ordered key that is being decoded. */
export class KeyReader {
  readonly bytes: Uint8Array;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.at === this.bytes.length;
  }

  /** @throws Error at the end */
  byte(): number {
    const byte = this.bytes[this.at];
    if (byte === undefined) throw new Error('it ends too early');
    this.at++;
    return byte;
  }

  /** Returns the error that reports the last byte read as invalid. */
  corruption(): Error {
    return new Error(`byte ${this.at - 1} does not belong there`);
  }
}
