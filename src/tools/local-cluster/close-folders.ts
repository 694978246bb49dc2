/**
 * Closes the folders of a private playground to other users, who could otherwise read its rows from the disk. Releases
 * up to 0.10.0 created them open. Only the folders that the playground has created count as its own.
 * The home folder may be the user's project, and a workdir outside it may be shared on purpose.
 */

import type { Fs } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { OWNER_ONLY, restrictAccess } from '../../base/files/file-access.js';
import { pathSeenFrom } from '../../env/node-processes.js';
import type { KnownNode } from './known-nodes.js';
import { foreignWorkdirs, wasStarted } from './remove-home.js';

/** @throws NokvError NOKV_REFUSED if this process may not close a folder; IoError */
export function closeFolders(fs: Fs, home: string, nodes: readonly KnownNode[]): void {
  const workdirs = ownWorkdirs(fs, home, nodes);
  for (const path of [...nodes.map(({ name }) => fs.join(home, name)), ...workdirs]) {
    // A link may lead to any directory of the user.
    if (fs.lstat(path)?.isDirectory !== true || restrictAccess(fs, path, OWNER_ONLY)) continue;
    const cause = `${path} is open to other users, and this process may not change its mode`;
    throw new NokvError('NOKV_REFUSED', `Cannot start a private cluster: ${cause}`, {
      hint: 'Start the cluster as the owner of that folder, or run "nokv cluster up" with --let-everybody-in',
      details: { home },
    });
  }
}

function ownWorkdirs(fs: Fs, home: string, nodes: readonly KnownNode[]): string[] {
  let foreign: readonly string[];
  try {
    foreign = foreignWorkdirs(fs, home, nodes);
  } catch (error) {
    // A cluster starts with a malformed origin file too, but then nothing shows which workdirs it has created.
    if (hasCode(error, 'NOKV_INVALID')) return [];
    throw error;
  }
  const own = nodes.filter((node) => wasStarted(fs, home, node) && !foreign.includes(node.workdir));
  return own.map(({ workdir }) => pathSeenFrom(home, workdir));
}
