/**
 * How a LOCK file names this process. The file is never encrypted, and arguments may be rows or secrets, so the name
 * has none.
 */

import { isAbsolute } from 'node:path';

let name: string | undefined;

/** Returns the runtime and the script, followed by the name of the nokv command if one is running. */
export function holderName(): string {
  // Under `node --eval`, the second word is already an argument. The path of a script is absolute.
  const [runtime = '', script = ''] = process.argv;
  return name ?? (isAbsolute(script) ? `${runtime} ${script}` : runtime);
}

/** `command` is the name of a nokv command, such as `backup create`. */
export function nameHolderAfter(command: string): void {
  name = [...process.argv.slice(0, 2), command].join(' ');
}

/** Gives a worker thread the `holderName` of the thread that has started it. */
export function inheritHolderName(inherited: string): void {
  name = inherited;
}
