/**
 * Creates a playground from the user's topology file, for `nokv cluster up --config`. That file is only read.
 *
 * A store whose workdir was emptied has forgotten its votes, and must not pass for a new one. So the nodes of such a
 * playground never start with --init. Instead, the creation initializes all workdirs before any node runs, and only if
 * all are empty. It records each workdir in the origin file, so an interrupted creation can go on. Every start of a
 * node adds a file to its Raft log, so unchanged file names prove that a recorded workdir has not been served since.
 */

import { NokvError } from '../../base/errors.js';
import { OWNER_ONLY } from '../../base/files/file-access.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { RAFT_DIRECTORY } from '../../base/record-log/raft-log-files.js';
import { shellWord } from '../../base/text/shell-word.js';
import { readTopology, writeTopology } from '../../cluster/config/topology-file.js';
import type { Report, TopologySource } from '../../cluster/config/topology-parse.js';
import {
  endpointsOf,
  isEmptyWorkdir,
  portOf,
  startProblems,
  topologyNodes,
} from '../../cluster/config/topology-warnings.js';
import type { Topology } from '../../cluster/config/topology.js';
import { hostOf } from '../../cluster/rpc/address.js';
import { pdMemberOf } from '../../cluster/rpc/pd-region.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { isInside, listenErrno } from '../../env/node-processes.js';
import { replayRaftLog } from '../../raft/log/log-replay.js';
import { bootstrapPd } from '../../server/pd/bootstrap-pd.js';
import { readPdConfig } from '../../server/pd/pd-config.js';
import { bootstrapStore } from '../../server/store/bootstrap-store.js';
import { readStoreConfig } from '../../server/store/store-config.js';
import { completeTopology, mustBeLocal } from './complete-topology.js';
import { changesBetween, settingsOf, withAppliedAddresses } from './file-changes.js';
import { COMPLETED_NAME, type Origin, ORIGIN_NAME, readOrigin, topologyFileIn, writeOrigin } from './home-files.js';
import { HOME_LOCK_NAME } from './home-lock.js';
import { type KnownNode, knownNodes } from './known-nodes.js';
import { NodeProcess } from './node-process.js';
import { keptNodes, wasStarted } from './remove-home.js';
import { removeText, writeText } from './text-file.js';

const { fs, host } = createNodeEnv();

/**
 * Checks the file before the home folder is touched. Returns the step that creates the playground unless it exists,
 * which the caller runs under the lock of that folder. Returns undefined if the file is the playground's own completed
 * file.
 * @throws NokvError NOKV_INVALID; the step also throws IoError, LockedError and the reason of its signal
 */
export function planFromFile(
  home: string,
  source: TopologySource,
  report: Report | undefined,
): ((signal: AbortSignal) => Promise<void>) | undefined {
  if (settledPath(fs, source.file) === fs.join(home, COMPLETED_NAME)) return undefined;
  mustBeLocal(source);
  mustBeUsableHome(home, source);
  if (report !== undefined) source.report(report);
  return async (signal) => {
    mustBeUsableHome(home, source);
    if (!isCreated(home, source)) await create(home, source, report, signal);
  };
}

/** The user's file may be a symbolic link, and neither the link nor its target may be deleted. */
const pathsOf = ({ file }: TopologySource): readonly string[] => [
  fs.join(settledPath(fs, fs.join(file, '..')), file.replace(/^.*[\\/]/, '')),
  settledPath(fs, file),
];

const OTHER_HOME = 'Name a new folder with --home';

function mustBeUsableHome(home: string, source: TopologySource): void {
  if (fs.stat(home) === undefined) return;
  const names = fs.list(home);
  if (names.includes(ORIGIN_NAME)) return;
  const file = topologyFileIn(home);
  const wasRun = names.some((name) => /^(node-|pd)/.test(name) && wasStarted(fs, home, { name }));
  if (file !== undefined && wasRun) {
    throw new NokvError('NOKV_INVALID', `The cluster in ${home} was created without --config`, {
      hint: 'Leave out --config, or start another cluster with another --home',
    });
  }
  const isOwn = (name: string): boolean =>
    name === HOME_LOCK_NAME || name === `${ORIGIN_NAME}.tmp` || isStrayName(name);
  if (names.every(isOwn) || pathsOf(source).some((path) => isInside(home, path))) return;
  throw new NokvError('NOKV_INVALID', `Cannot create a cluster in ${home}: it holds other files`, {
    hint: OTHER_HOME,
  });
}

/**
 * True if the playground exists. One that has no process and no data left counts as missing.
 * @throws NokvError NOKV_INVALID if the file has changed since the creation
 */
function isCreated(home: string, source: TopologySource): boolean {
  const completed = fs.join(home, COMPLETED_NAME);
  if (fs.stat(completed) === undefined) return false;
  const used = readTopology(completed);
  const nodes = knownNodes(home, used);
  const isGone = (node: KnownNode): boolean =>
    isEmptyWorkdir(node.workdir) && (NodeProcess.find(home, node)?.hasEnded() ?? true);
  if (nodes.every(isGone)) return false;
  mustNotHoldFile(home, nodes, source);
  const before = withAppliedAddresses(readOrigin(home)?.settings ?? {}, source.topology, used);
  const changes = changesBetween(before, settingsOf(source.topology));
  if (changes === '') return true;
  const where = `--home ${shellWord(home)}`;
  const kept = keptNodes(fs, home, nodes).map(({ workdir }) => shellWord(workdir));
  const andMove = kept.length === 0 ? '' : `, and move aside the workdirs that it keeps: ${kept.join(' ')}`;
  throw new NokvError(
    'NOKV_INVALID',
    `${source.file} has changed since the cluster in ${home} was created: ${changes}`,
    {
      hint:
        `To keep the data, undo the change, or run "nokv cluster up ${where}" without --config. ` +
        `To change an address, run "nokv cluster stop ${where}", make the same change in ${completed}, and run this command again. ` +
        `To start over without the data, run "nokv cluster down --yes ${where}"${andMove}`,
      details: { file: source.file, home },
    },
  );
}

async function create(
  home: string,
  source: TopologySource,
  report: Report | undefined,
  signal: AbortSignal,
): Promise<void> {
  const topology = await completeTopology(home, source.topology, report);
  const nodes = knownNodes(home, topology);
  const before = readOrigin(home);
  const settings = settingsOf(source.topology);
  const [problem] = startProblems(topologyNodes(topology), topology.cluster_id);
  if (problem !== undefined) {
    throw source.refusal(
      problem,
      'Correct the file. Each node needs its own ports, and a workdir that is empty or already its own',
    );
  }
  mustHaveOwnFolders(home, nodes, before);
  mustNotHoldFile(home, nodes, source);
  const isResumed = before !== undefined && changesBetween(before.settings, settings) === '';
  const initialized = isResumed ? { ...before.initialized } : {};
  const due = workdirsToInitialize(nodes, initialized, isResumed ? {} : (before?.initialized ?? {}));
  await mustHaveFreePorts(topology, source);
  if (due.length === 0) report?.('info', 'the workdirs already hold a cluster, which keeps its data and its regions');

  const completed = fs.join(home, COMPLETED_NAME);
  const draft = `${completed}.new`;
  const created = (before?.created ?? []).filter((workdir) => !isEmptyWorkdir(workdir));
  const origin = { nodes: nodes.map(({ name }) => name), settings, created, initialized };
  removeText(completed);
  writeOrigin(home, origin);
  removeText(draft);
  writeTopology(draft, topology);
  for (const node of due) {
    signal.throwIfAborted();
    if (!created.includes(node.workdir)) created.push(node.workdir);
    initialized[node.workdir] = '';
    writeOrigin(home, origin);
    await initialize(node, draft);
    initialized[node.workdir] = raftFilesOf(node);
    writeOrigin(home, origin);
  }
  for (const { name } of nodes) {
    fs.makeDirectory(fs.join(home, name), OWNER_ONLY);
    writeText(fs.join(home, name, 'member'), '');
  }
  fs.rename(draft, completed);
  // This write also syncs the directory, so the completed file is durable before a node runs.
  writeOrigin(home, { ...origin, initialized: {} });
}

function initialize({ kind, storeId }: KnownNode, config: string): Promise<void> {
  if (kind === 'store') return bootstrapStore(storeId, readStoreConfig(config, storeId, 'host'));
  const member = pdMemberOf(storeId);
  return bootstrapPd(member, readPdConfig(config, member, 'host', undefined));
}

function raftFilesOf({ workdir }: KnownNode): string {
  const directory = fs.join(workdir, RAFT_DIRECTORY);
  return fs.stat(directory) === undefined ? '' : [...fs.list(directory)].sort().join(' ');
}

/** True if an interrupted creation has recorded the workdir, and its node has not taken part in a cluster since. */
function isUnserved(node: KnownNode, recorded: Origin['initialized']): boolean {
  const files = recorded[node.workdir];
  if (files !== '') return files === raftFilesOf(node);
  // The creation ended before it could record the files, so the proof is a log without a term, a vote or an entry.
  const directory = fs.join(node.workdir, RAFT_DIRECTORY);
  return replayRaftLog(fs, directory, { bootId: host.bootId, synced: undefined }).regions.length === 0;
}

/**
 * Returns no node if all workdirs hold data. `resumed` has the workdirs that an interrupted creation has initialized
 * from the same settings, and `stale` those that it has initialized from other settings.
 * @throws NokvError NOKV_INVALID if only some workdirs hold data
 */
function workdirsToInitialize(
  nodes: readonly KnownNode[],
  resumed: Origin['initialized'],
  stale: Origin['initialized'],
): readonly KnownNode[] {
  const empty = nodes.filter(({ workdir }) => isEmptyWorkdir(workdir));
  const filled = nodes.filter((node) => !empty.includes(node));
  // A half-initialized workdir comes first, so that no other is touched if that one turns out to be damaged.
  if (filled.every((node) => isUnserved(node, resumed))) {
    return [...filled.filter(({ workdir }) => resumed[workdir] === ''), ...empty];
  }
  const unfinished = filled.some((node) => isUnserved(node, stale));
  if (empty.length === 0 && !unfinished) return [];
  const namesOf = (some: readonly KnownNode[]): string => some.map(({ name }) => name).join(', ');
  const reason = unfinished
    ? 'an interrupted "cluster up" has initialized workdirs from an earlier version of the file'
    : `there is data for ${namesOf(filled)}, but none for ${namesOf(empty)}`;
  throw new NokvError('NOKV_INVALID', `Cannot create the cluster: ${reason}`, {
    hint:
      'Nodes are initialized only if all workdirs are empty, because a node that has lost its disk must not vote again. ' +
      'To keep the data, use "nokv serve" and "nokv pd" as in docs/operations/disasters.md. ' +
      `For a new cluster, move these aside: ${filled.map(({ workdir }) => shellWord(workdir)).join(' ')}`,
  });
}

const holds = (directory: string, path: string): boolean => directory === path || isInside(directory, path);

/** `cluster down` deletes the folder and the workdir of each node, so they must hold nothing else. */
function mustHaveOwnFolders(home: string, nodes: readonly KnownNode[], before: Origin | undefined): void {
  const folders = nodes.map(({ name }) => fs.join(home, name));
  for (const { name, workdir } of nodes) {
    const folder = fs.join(home, name);
    if (fs.stat(folder) !== undefined && before?.nodes.includes(name) !== true) {
      throw new NokvError('NOKV_INVALID', `Cannot create a cluster in ${home}: it already holds ${name}`, {
        hint: OTHER_HOME,
      });
    }
    const held = folders.find((path) => holds(workdir, path));
    if (held === undefined) continue;
    throw new NokvError('NOKV_INVALID', `Cannot use the workdir of ${name}: it would hold ${held}`, {
      hint: 'Give each node a directory of its own, apart from the folders in --home that have the names of nodes',
    });
  }
}

function mustNotHoldFile(home: string, nodes: readonly KnownNode[], source: TopologySource): void {
  const directories = nodes.flatMap(({ name, workdir }) => [fs.join(home, name), workdir]);
  const paths = pathsOf(source);
  const found = directories.find((directory) => paths.some((path) => holds(directory, path)));
  if (found === undefined) return;
  throw new NokvError('NOKV_INVALID', `Cannot use ${source.file}: it lies in ${found}, which belongs to a node`, {
    hint: 'Move the file, because "nokv cluster down" may delete that directory',
  });
}

/** Checks the ports before anything is written, so that the user can still change them in the file. */
async function mustHaveFreePorts(topology: Topology, source: TopologySource): Promise<void> {
  for (const { at, address } of topologyNodes(topology).flatMap(endpointsOf)) {
    const errno = await listenErrno(hostOf(address), portOf(address));
    if (errno === undefined) continue;
    const isUsed = errno === 'EADDRINUSE';
    const reason = isUsed ? `${address} is in use` : `no node can listen at ${address}: ${errno}`;
    if (source.topology.pd === undefined && at.startsWith('pd.')) {
      throw new NokvError('NOKV_INVALID', `Cannot add PD: ${reason}`, {
        hint: 'Run this command again, so that it chooses another port',
      });
    }
    throw source.refusal(
      { at, reason },
      isUsed ? 'Stop the program that uses the port, or change the port in the file' : 'Change the address in the file',
    );
  }
}
