/**
 * Creates a playground in its home folder (playground.ts has the layout), so that a killed command can be run again.
 * The topology file appears atomically. A migration has further steps, so it first writes `pending_member` with the
 * text of its topology. That file proves to a later run that the topology is the migration's own, and not the user's.
 */

import { IoError, NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import {
  refuseExistingTopology,
  replaceTopology,
  TOPOLOGY_NAME,
  topologyTextOf,
} from '../../cluster/config/topology-file.js';
import type { Topology } from '../../cluster/config/topology.js';
import { createNodeEnv } from '../../env/node-env.js';
import { COMPLETED_NAME, ORIGIN_NAME, topologyFileIn, usersFileError } from './home-files.js';
import { HOME_LOCK_NAME } from './home-lock.js';
import { readText, removeText, writeText } from './text-file.js';

const { fs } = createNodeEnv();

export const PENDING_MEMBER_NAME = 'pending_member';

/** The entries that a command may leave if it is killed before the topology file exists. */
const EARLY_NAMES = [HOME_LOCK_NAME, `${TOPOLOGY_NAME}.new`, PENDING_MEMBER_NAME, `${PENDING_MEMBER_NAME}.new`];

/**
 * Writes the topology file. Before that, an adoption writes `pending_member`, and any other creation deletes a stale
 * one. The caller holds the lock of the folder.
 * @throws NokvError NOKV_INVALID if the file exists; IoError
 */
export function createHome(home: string, topology: Topology, { isAdoption }: { readonly isAdoption: boolean }): void {
  const [file, pending] = [fs.join(home, TOPOLOGY_NAME), fs.join(home, PENDING_MEMBER_NAME)];
  refuseExistingTopology(file);
  if (isAdoption) writeText(pending, topologyTextOf(topology));
  else removeText(pending);
  replaceTopology(file, topology);
}

/** True if a migration has written the topology file in `home`, and has not finished the creation. @throws IoError */
export function isAdoptionPending(home: string): boolean {
  const text = readText(fs.join(home, PENDING_MEMBER_NAME));
  return text !== undefined && text === readText(fs.join(home, TOPOLOGY_NAME));
}

/**
 * Checks that a folder may serve as the home of a playground. The caller need not hold the lock of the folder, so
 * another command may create or delete the cluster during this call.
 * @throws NokvError NOKV_INVALID if the folder holds other files and no playground
 */
export function checkHome(path: string): void {
  if (fs.stat(path) === undefined || topologyFileIn(path) !== undefined) return;
  let names: readonly string[];
  try {
    names = fs.list(path);
  } catch (error) {
    if (error instanceof IoError && error.errno === 'ENOENT') return;
    throw error;
  }
  // The topology is created before all other entries of a cluster but EARLY_NAMES, and is deleted last.
  if (names.includes(COMPLETED_NAME)) return;
  if (names.includes(ORIGIN_NAME)) throw usersFileError(path);
  if (names.includes(TOPOLOGY_NAME)) return;
  // Without the lock's folder, no command has worked here, and files with these names are the user's.
  const ownNames = names.includes(HOME_LOCK_NAME) ? EARLY_NAMES : [];
  if (names.every((name) => ownNames.includes(name) || isStrayName(name))) return;
  throw new NokvError('NOKV_INVALID', `Cannot create a cluster in ${path}: it holds other files`, {
    hint: 'Name a new folder with --home',
  });
}
