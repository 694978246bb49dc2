/** Copies the arguments of a command out of the connection's input buffer, into a single allocation. */

import { bufferOver } from '../../base/bytes/bytes.js';

export function ownArguments(args: readonly Buffer[]): Buffer[] {
  const { buffer, byteOffset } = Buffer.concat(args);
  let end = byteOffset;
  return args.map(({ length }) => bufferOver(buffer, (end += length) - length, length));
}
