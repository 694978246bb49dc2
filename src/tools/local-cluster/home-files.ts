/**
 * The files of a playground that was created from the user's topology file. Their names differ from raft_config.json,
 * because the user's file may lie in the home folder under that name.
 *
 *   nokv-origin.json      is written first. While it exists, a raft_config.json beside it belongs to the user.
 *   nokv-completed.json   is the topology with which the nodes run. It is written last, once every workdir is
 *                         initialized.
 */

import { NokvError } from '../../base/errors.js';
import { jsonLine, readObjectFile } from '../../base/files/json-file.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import { runBlocking } from '../../base/files/sync-steps.js';
import { shellWord } from '../../base/text/shell-word.js';
import { TOPOLOGY_NAME } from '../../cluster/config/topology-file.js';
import { createNodeEnv } from '../../env/node-env.js';

const { fs } = createNodeEnv();

export const ORIGIN_NAME = 'nokv-origin.json';
export const COMPLETED_NAME = 'nokv-completed.json';

export interface Origin {
  /** The names of the nodes, whose folders in the home folder belong to the playground. */
  readonly nodes: readonly string[];
  /** What the user's file said at the creation (file-changes.ts). */
  readonly settings: Readonly<Record<string, string>>;
  /** The workdirs that were empty until the playground initialized them. It deletes no other workdir. */
  readonly created: readonly string[];
  /**
   * The workdirs that an unfinished creation has initialized, each with the names of its Raft log's files at that time.
   * The value is '' during the initialization.
   */
  readonly initialized: Readonly<Record<string, string>>;
}

/** Returns the topology file of the playground in `home`, or undefined if there is none. */
export function topologyFileIn(home: string): string | undefined {
  const has = (name: string): boolean => fs.stat(fs.join(home, name)) !== undefined;
  if (has(COMPLETED_NAME)) return fs.join(home, COMPLETED_NAME);
  return has(TOPOLOGY_NAME) && !has(ORIGIN_NAME) ? fs.join(home, TOPOLOGY_NAME) : undefined;
}

/** Returns the error for a folder that has no cluster, and in which only `--config` may create one. */
export function usersFileError(home: string): NokvError {
  const file = fs.join(home, TOPOLOGY_NAME);
  const config = fs.stat(file) === undefined ? 'FILE' : shellWord(file);
  return new NokvError('NOKV_INVALID', `No cluster has been created in ${home}`, {
    hint: `Create it with "nokv cluster up --config ${config} --home ${shellWord(home)}", or name another folder with --home`,
    details: { home },
  });
}

/** @throws NokvError NOKV_INVALID if the file is malformed; IoError */
export function readOrigin(home: string): Origin | undefined {
  const path = fs.join(home, ORIGIN_NAME);
  const malformed = (): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot read ${path}: it is malformed`, {
      hint: 'Start the cluster without --config, or name another folder with --home',
    });
  const found = readObjectFile(fs, path, malformed);
  if (found === undefined) return undefined;
  const { nodes, settings, created, initialized } = found;
  const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null;
  if (!Array.isArray(nodes) || !Array.isArray(created) || !isObject(settings) || !isObject(initialized)) {
    throw malformed();
  }
  return found as unknown as Origin;
}

/** Replaces the file atomically and durably. @throws IoError */
export function writeOrigin(home: string, origin: Origin): void {
  runBlocking(replaceTextSteps(fs, home, ORIGIN_NAME, jsonLine({ ...origin })));
}
