/**
 * Deletes a playground from its home folder (playground.ts has the layout). A topology file does not prove that the
 * folder is a playground, because `nokv config init` writes one into the user's project. The proof is the folder of a
 * node that a playground has started.
 */

import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { TOPOLOGY_NAME } from '../../cluster/config/topology-file.js';
import { isInside, pathSeenFrom, removeIfEmpty, removeTree, removeTreeInside } from '../../env/node-processes.js';
import { CACHE_FILE_NAME } from './cache-file.js';
import { COMPLETED_NAME, ORIGIN_NAME, readOrigin, writeOrigin } from './home-files.js';
import { HOME_LOCK_NAME } from './home-lock.js';
import { OPEN_FILE_NAME } from './open-file.js';

interface HomeNode {
  readonly name: string;
  readonly workdir: string;
}

/**
 * The files at the top of a home folder, with their drafts. The topology comes last, so that an interrupted deletion
 * can be repeated.
 */
const FILES = withDrafts([CACHE_FILE_NAME, OPEN_FILE_NAME, TOPOLOGY_NAME]);

function withDrafts(names: readonly string[]): readonly string[] {
  return names.flatMap((name) => [`${name}.new`, name]);
}

/** True if the folder of a node shows that a playground has started or initialized that node. */
export function wasStarted(fs: Fs, home: string, { name }: Pick<HomeNode, 'name'>): boolean {
  if (fs.stat(fs.join(home, name))?.isDirectory !== true) return false;
  return ['log', 'member'].some((file) => fs.stat(fs.join(home, name, file))?.isFile === true);
}

/**
 * If no node has been started, the topology file counts as the playground's own only if it is alone and has the
 * playground's layout.
 * @throws NokvError NOKV_INVALID otherwise
 */
export function mustBeHome(fs: Fs, home: string, nodes: readonly HomeNode[]): void {
  const isOwn = (name: string): boolean => FILES.includes(name) || name === HOME_LOCK_NAME || isStrayName(name);
  const hasOwnLayout = ({ name, workdir }: HomeNode): boolean =>
    pathSeenFrom(home, workdir) === fs.join(home, name, 'data');
  if (nodes.some((node) => wasStarted(fs, home, node))) return;
  if (nodes.every(hasOwnLayout) && fs.list(home).every(isOwn)) return;
  const message = `Cannot delete ${home}: "nokv cluster up" has started no node there`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: 'Name the folder of a local cluster with --home',
    details: { home },
  });
}

/**
 * Returns the workdirs that `removeCluster` keeps: those outside the folder, and those that already held data at
 * `cluster up --config`.
 */
export function keptWorkdirs(fs: Fs, home: string, nodes: readonly HomeNode[]): readonly string[] {
  const isFromFile = fs.stat(fs.join(home, COMPLETED_NAME)) !== undefined;
  const created = isFromFile ? (readOrigin(home)?.created ?? []) : undefined;
  return nodes
    .map(({ workdir }) => workdir)
    .filter((workdir) => !isInside(home, workdir) || created?.includes(workdir) === false);
}

/** Returns the nodes whose workdirs `removeCluster` deletes, by themselves or with the folder of the node. */
export function nodesToDelete(fs: Fs, home: string, nodes: readonly HomeNode[]): readonly HomeNode[] {
  const kept = keptWorkdirs(fs, home, nodes);
  const isDeleted = ({ name, workdir }: HomeNode): boolean =>
    !kept.includes(workdir) || isInside(fs.join(home, name), pathSeenFrom(home, workdir));
  return nodes.filter((node) => wasStarted(fs, home, node) && isDeleted(node));
}

/**
 * Deletes the files of the playground, except `keptWorkdirs`. The caller holds the lock of the folder, and has stopped
 * the nodes.
 */
export function removeCluster(fs: Fs, home: string, nodes: readonly HomeNode[]): void {
  const kept = keptWorkdirs(fs, home, nodes);
  for (const { name, workdir } of nodes.filter((node) => wasStarted(fs, home, node))) {
    if (!kept.includes(workdir)) removeTreeInside(home, workdir);
    removeTree(fs.join(home, name));
  }
  const has = (name: string): boolean => fs.stat(fs.join(home, name)) !== undefined;
  let files = FILES;
  if (has(COMPLETED_NAME)) {
    // A raft_config.json is the user's here. The origin file stays beside it, or the next command would take it for a
    // playground's own.
    const isOriginKept = has(TOPOLOGY_NAME);
    if (isOriginKept) writeOrigin(home, { nodes: [], settings: {}, created: [], initialized: {} });
    files = withDrafts([CACHE_FILE_NAME, OPEN_FILE_NAME, ...(isOriginKept ? [] : [ORIGIN_NAME]), COMPLETED_NAME]);
  }
  for (const name of files) removeTree(fs.join(home, name));
}

/**
 * Removes the lock's folder and the home folder if they are empty, and returns the names that remain. The caller has
 * released the lock, because Windows cannot remove a folder with an open file. Another command may hold the lock by
 * now, so no file is deleted here.
 */
export function removeEmptyHome(fs: Fs, home: string): readonly string[] {
  removeIfEmpty(fs.join(home, HOME_LOCK_NAME));
  return removeIfEmpty(home) ? [] : fs.list(home).sort();
}
