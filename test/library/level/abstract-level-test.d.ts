/** The test suite of abstract-level has no type declarations. */
// eslint-disable-next-line no-restricted-syntax -- nothing else declares a module in JavaScript
declare module 'abstract-level/test/index.js' {
  import type tape from 'tape';

  export default function suite(options: {
    readonly test: (name: string, body: tape.TestCase) => void;
    readonly factory: (options?: never) => object;
  }): void;
}
