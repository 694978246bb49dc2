/**
 * The choice of `--let-everybody-in` for a playground. It is kept in the home folder, so that `nokv cluster start`
 * follows it too. Without the file, the nodes serve only their own user and root.
 */

import { createNodeEnv } from '../../env/node-env.js';
import { CANNOT_TELL_USERS } from '../../server/access/own-user.js';

const { fs, net } = createNodeEnv();

export const OPEN_FILE_NAME = 'let_everybody_in';

export function letsEverybodyIn(home: string): boolean {
  return fs.stat(fs.join(home, OPEN_FILE_NAME)) !== undefined;
}

/** Resolves to the warning for nodes that should serve only their own user, and cannot do so on this system. */
export async function exposureWarning(): Promise<string | undefined> {
  if ((await net?.socketOwners?.()) !== undefined) return undefined;
  return `${CANNOT_TELL_USERS}. For private data, start nodes with a secret (docs/operations/security.md)`;
}
