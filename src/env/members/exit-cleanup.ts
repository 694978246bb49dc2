/** Removes the sockets of a member that ends without `close`. They are harmless, but tools such as `fs.cp` refuse to copy them. */
import { removeIfThere } from '../lock/workdir-socket.js';
import { statOf } from './workdir-sockets.js';

/** All members of a thread share one listener, because Node warns of more than ten. */
const removals = new Set<() => void>();

function removeAll(): void {
  for (const remove of removals) remove();
}

/** Removes the file when this thread exits, unless another file has taken its name. Returns a function that cancels the removal. */
export function removeAtExit(path: string): () => void {
  const identity = identityOf(path);
  const remove = (): void => {
    if (identity !== undefined && identityOf(path) === identity) removeIfThere(path);
  };
  if (removals.add(remove).size === 1) process.on('exit', removeAll);
  return () => {
    if (removals.delete(remove) && removals.size === 0) process.off('exit', removeAll);
  };
}

/** A file system may reuse an inode at once, so the identity includes a time. */
function identityOf(path: string): string | undefined {
  const found = statOf(path);
  return found && `${found.ino} ${found.ctimeMs}`;
}
