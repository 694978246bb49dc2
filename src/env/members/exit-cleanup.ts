/**
 * Removes the sockets of a member that ends without `close`. They are harmless, but tools such as `fs.cp` refuse to
 * copy them.
 */

import { removeIfThere } from '../lock/workdir-socket.js';
import { onThreadExit } from '../thread-exit.js';
import { statOf } from './workdir-sockets.js';

/**
 * Removes the file when this thread exits, unless another file has taken its name. Returns a function that cancels the
 * removal.
 */
export function removeAtExit(path: string): () => void {
  const identity = identityOf(path);
  return onThreadExit(() => {
    if (identity !== undefined && identityOf(path) === identity) removeIfThere(path);
  });
}

/** A file system may reuse an inode at once, so the identity includes a time. */
function identityOf(path: string): string | undefined {
  const found = statOf(path);
  return found && `${found.ino} ${found.ctimeMs}`;
}
