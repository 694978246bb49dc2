/** Arguments of a command lie in the input of their connection; these do not. In one piece of memory. */
export function ownArguments(args: readonly Buffer[]): Buffer[] {
  const all = Buffer.concat(args);
  let end = 0;
  return args.map(({ length }) => all.subarray(end, (end += length)));
}
