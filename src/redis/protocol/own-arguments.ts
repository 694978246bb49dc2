/** Copies the arguments of a command out of the connection's input buffer, into a single allocation. */
export function ownArguments(args: readonly Buffer[]): Buffer[] {
  const all = Buffer.concat(args);
  let end = 0;
  return args.map(({ length }) => all.subarray(end, (end += length)));
}
