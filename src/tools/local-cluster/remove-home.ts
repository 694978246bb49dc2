/**
 * Deletes a playground from its home folder (playground.ts has the layout). A topology file does not prove that the
 * folder is a playground, because `nokv config init` writes one into the user's project. The proof is the folder of a
 * node that a playground has started, or the `pending_member` file of a migration.
 */

import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { TOPOLOGY_NAME } from '../../cluster/config/topology-file.js';
import { isEmptyWorkdir } from '../../cluster/config/topology-warnings.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { isInside, pathSeenFrom, removeIfEmpty, removeTree, removeTreeInside } from '../../env/node-processes.js';
import { CACHE_FILE_NAME } from './cache-file.js';
import { isAdoptionPending, PENDING_MEMBER_NAME } from './create-home.js';
import { COMPLETED_NAME, ORIGIN_NAME, readOrigin, writeOrigin } from './home-files.js';
import { HOME_LOCK_NAME } from './home-lock.js';
import { OPEN_FILE_NAME } from './open-file.js';

interface HomeNode {
  readonly name: string;
  readonly kind: 'store' | 'pd';
  readonly workdir: string;
}

/**
 * The files at the top of a home folder, with their drafts. The topology comes last, so that an interrupted deletion
 * can be repeated.
 */
const FILES = withDrafts([CACHE_FILE_NAME, OPEN_FILE_NAME, PENDING_MEMBER_NAME, TOPOLOGY_NAME]);

function withDrafts(names: readonly string[]): readonly string[] {
  return names.flatMap((name) => [`${name}.new`, name]);
}

/** True if the folder of a node shows that a playground has started or initialized that node. */
export function wasStarted(fs: Fs, home: string, { name }: Pick<HomeNode, 'name'>): boolean {
  if (fs.stat(fs.join(home, name))?.isDirectory !== true) return false;
  return ['log', 'member'].some((file) => fs.stat(fs.join(home, name, file))?.isFile === true);
}

/**
 * If no node has been started and no adoption is pending, the topology file counts as the playground's own only if it
 * is alone and has the playground's layout.
 * @throws NokvError NOKV_INVALID otherwise
 */
export function mustBeHome(fs: Fs, home: string, nodes: readonly HomeNode[]): void {
  const isOwn = (name: string): boolean => FILES.includes(name) || name === HOME_LOCK_NAME || isStrayName(name);
  const hasOwnLayout = ({ name, workdir }: HomeNode): boolean =>
    pathSeenFrom(home, workdir) === fs.join(home, name, 'data');
  if (nodes.some((node) => wasStarted(fs, home, node))) return;
  if (isAdoptionPending(home)) return;
  if (nodes.every(hasOwnLayout) && fs.list(home).every(isOwn)) return;
  const message = `Cannot delete ${home}: "nokv cluster up" has started no node there`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: 'Name the folder of a local cluster with --home',
    details: { home },
  });
}

/**
 * Returns the workdirs that are not the playground's own: those outside the folder, also through a symbolic link, and
 * those that already held data at `cluster up --config`.
 */
export function foreignWorkdirs(fs: Fs, home: string, nodes: readonly HomeNode[]): readonly string[] {
  const created = isFromFile(fs, home) ? (readOrigin(home)?.created ?? []) : undefined;
  const isOutside = (workdir: string): boolean => !isInside(home, settledPath(fs, pathSeenFrom(home, workdir)));
  return nodes
    .map(({ workdir }) => workdir)
    .filter((workdir) => isOutside(workdir) || created?.includes(workdir) === false);
}

const isFromFile = (fs: Fs, home: string): boolean => fs.stat(fs.join(home, COMPLETED_NAME)) !== undefined;

const liesInOwnFolder = (fs: Fs, home: string, { name, workdir }: HomeNode): boolean =>
  isInside(fs.join(home, name), pathSeenFrom(home, workdir));

/**
 * Returns the nodes whose workdirs `removeCluster` keeps. If a store of the user's file keeps its data, so do all other
 * nodes, because `cluster up` starts that file again only if no workdir is empty.
 */
export function keptNodes(fs: Fs, home: string, nodes: readonly HomeNode[]): readonly HomeNode[] {
  const foreign = foreignWorkdirs(fs, home, nodes);
  const kept = nodes.filter((node) => foreign.includes(node.workdir) && !liesInOwnFolder(fs, home, node));
  const keepsAll =
    isFromFile(fs, home) && kept.some(({ kind, workdir }) => kind === 'store' && !isEmptyWorkdir(workdir));
  return keepsAll ? nodes : kept;
}

/** Returns the nodes whose workdirs `removeCluster` deletes, by themselves or with the folder of the node. */
export function nodesToDelete(fs: Fs, home: string, nodes: readonly HomeNode[]): readonly HomeNode[] {
  const kept = keptNodes(fs, home, nodes);
  return nodes.filter((node) => wasStarted(fs, home, node) && !kept.includes(node));
}

/**
 * Deletes the files of the playground, except the workdirs of `keptNodes`. The caller holds the lock of the folder, and
 * has stopped the nodes.
 */
export function removeCluster(fs: Fs, home: string, nodes: readonly HomeNode[]): void {
  const [foreign, kept] = [foreignWorkdirs(fs, home, nodes), keptNodes(fs, home, nodes)];
  const keptFolders = kept.filter((node) => liesInOwnFolder(fs, home, node));
  for (const node of nodes.filter((one) => wasStarted(fs, home, one))) {
    if (!foreign.includes(node.workdir) && !kept.includes(node)) removeTreeInside(home, node.workdir);
    if (keptFolders.includes(node)) removeAllButWorkdir(fs, home, node);
    else removeTree(fs.join(home, node.name));
  }
  let files = FILES;
  if (isFromFile(fs, home)) {
    // The origin file shows the next `cluster up` which of the kept folders and workdirs are its own. It also stays
    // beside a raft_config.json, which is the user's here, or the next command would take it for a playground's own.
    const created = kept.map(({ workdir }) => workdir).filter((workdir) => !foreign.includes(workdir));
    const isOriginKept = keptFolders.length + created.length > 0 || fs.stat(fs.join(home, TOPOLOGY_NAME)) !== undefined;
    const names = keptFolders.map(({ name }) => name);
    if (isOriginKept) writeOrigin(home, { nodes: names, settings: {}, created, initialized: {} });
    files = withDrafts([CACHE_FILE_NAME, OPEN_FILE_NAME, ...(isOriginKept ? [] : [ORIGIN_NAME]), COMPLETED_NAME]);
  } else {
    // A migration creates the folders of its stores before it starts them.
    const folders = nodes.map(({ name }) => fs.join(home, name));
    for (const folder of folders) if (fs.lstat(folder)?.isDirectory === true) removeIfEmpty(folder);
  }
  for (const name of files) removeTree(fs.join(home, name));
}

/** Deletes the other files in the folder of a node. A symbolic link may lead anywhere, so it is not followed. */
function removeAllButWorkdir(fs: Fs, home: string, { name, workdir }: HomeNode): void {
  const folder = fs.join(home, name);
  if (fs.lstat(folder)?.isDirectory !== true) return;
  const kept = pathSeenFrom(home, workdir);
  for (const path of fs.list(folder).map((entry) => fs.join(folder, entry))) {
    if (path !== kept && !isInside(path, kept)) removeTree(path);
  }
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
