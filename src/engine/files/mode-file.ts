/**
 * MODE.json records which kind of process owns a workdir. A migration or the first start of a node writes it. A workdir
 * without the file is standalone.
 *
 *   for open() and the data commands     {"mode":"standalone"}
 *   nokv migrate init is in progress     {"mode":"preparing","cluster_id":"prod","store_id":1,"region_id":1,
 *                                         "peer_id":101}
 *   a store that has never been served   {"mode":"seeded", ...}
 *   a store of a cluster (nokv serve)    {"mode":"cluster","cluster_id":"1f0c...","store_id":1,"checked_for":4}
 */

import type { Fs } from '../../base/env.js';
import { CorruptionError, ModeError } from '../../base/errors.js';
import { jsonLine, type JsonObject, readObjectFile } from '../../base/files/json-file.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import { runBlocking, type SyncSteps } from '../../base/files/sync-steps.js';
import { listSegments, RAFT_DIRECTORY } from '../../base/record-log/raft-log-files.js';
import { shellWord } from '../../base/text/shell-word.js';
import { CURRENT_NAME, MODE_NAME } from './file-names.js';

export const STANDALONE = 'standalone';
export const PREPARING = 'preparing';
export const SEEDED = 'seeded';
export const CLUSTER = 'cluster';

/** The modes of a cluster store, whether or not it has been served yet. */
export const MEMBER_MODES: readonly string[] = [SEEDED, CLUSTER];

/** The modes of a workdir that a migration has changed or begun to change. */
export const MIGRATED_MODES: readonly string[] = [PREPARING, SEEDED, CLUSTER];

/** The temporary file that is renamed to MODE.json. A start that is killed can leave it behind. */
export const MODE_TEMP_NAME = `${MODE_NAME}.tmp`;

/** The contents of MODE.json. A field that is missing or has the wrong type is undefined. */
export interface Mode {
  readonly mode: string;
  readonly clusterId: string | undefined;
  readonly storeId: number | undefined;
  readonly regionId: number | undefined;
  readonly peerId: number | undefined;
  /** The cluster version that the last start has required of the workdir. It only spares later starts a check. */
  readonly checkedFor?: number | undefined;
}

export function hasMode(fs: Pick<Fs, 'join' | 'stat'>, workdir: string): boolean {
  return fs.stat(fs.join(workdir, MODE_NAME)) !== undefined;
}

export function hasDatabase(fs: Pick<Fs, 'join' | 'stat'>, workdir: string): boolean {
  return fs.stat(fs.join(workdir, CURRENT_NAME)) !== undefined;
}

/** True for a workdir that a node has served, even if it has lost its mode file. */
export function hasRaftLog(fs: Pick<Fs, 'join' | 'stat' | 'list'>, workdir: string): boolean {
  return listSegments(fs, fs.join(workdir, RAFT_DIRECTORY)).length > 0;
}

/** Writes the mode of a workdir atomically and durably. @throws IoError */
export function* writeModeSteps(
  fs: Fs,
  workdir: string,
  { mode, clusterId, storeId, regionId, peerId, checkedFor }: Partial<Mode>,
): SyncSteps {
  const fields = {
    mode,
    cluster_id: clusterId,
    store_id: storeId,
    region_id: regionId,
    peer_id: peerId,
    checked_for: checkedFor,
  };
  yield* replaceTextSteps(fs, workdir, MODE_NAME, jsonLine(fields));
}

/** Runs `writeModeSteps` on the calling thread. @throws IoError */
export function writeMode(fs: Fs, workdir: string, mode: Partial<Mode>): void {
  runBlocking(writeModeSteps(fs, workdir, mode));
}

/** Reads the mode of a workdir. @throws CorruptionError if the file is not JSON or has no mode; IoError */
export function readMode(fs: Pick<Fs, 'join' | 'stat' | 'readFile'>, workdir: string): Mode {
  const path = fs.join(workdir, MODE_NAME);
  const corrupt = (what: string, init = {}): CorruptionError =>
    new CorruptionError(what, { file: path, offset: 0 }, { hint: MODE_HINT, ...init });
  const notJson = (cause: unknown): Error => corrupt('mode file is not JSON', { cause });
  const fields = readObjectFile(fs, path, notJson) ?? NO_FILE;
  const numberOf = (name: string): number | undefined => {
    const value = fields[name];
    return Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : undefined;
  };
  const { mode, cluster_id: clusterId } = fields;
  if (typeof mode !== 'string') throw corrupt('mode file has no "mode" field');
  return {
    mode,
    clusterId: typeof clusterId === 'string' ? clusterId : undefined,
    storeId: numberOf('store_id'),
    regionId: numberOf('region_id'),
    peerId: numberOf('peer_id'),
    checkedFor: numberOf('checked_for'),
  };
}

export const MODE_HINT =
  'Put back MODE.json as it was, in UTF-8; move it aside if the directory was never migrated or served as a node. ' +
  'For store N of a cluster, it may contain {"mode":"cluster","store_id":N}. Start a PD member with --join on an empty workdir';

const NO_FILE: JsonObject = { mode: STANDALONE };

/** Returns the error for a workdir whose mode is not in `supported`. The error names the command to run instead. */
export function wrongMode(workdir: string, found: Mode, supported: readonly string[]): ModeError {
  const next = nextCommand(workdir, found, supported);
  return new ModeError({ workdir, found: found.mode, supported: supported.join(', '), next });
}

/** Returns the command that handles a workdir in this mode, or '' if there is no obvious one. */
function nextCommand(workdir: string, { mode, storeId }: Mode, supported: readonly string[]): string {
  const place = `--workdir ${shellWord(workdir)}`;
  if (mode === STANDALONE) return `nokv migrate plan ${place}`;
  if (mode === PREPARING) return `nokv migrate status ${place}`;
  if (!MEMBER_MODES.includes(mode) || !supported.includes(STANDALONE)) return '';
  return `nokv serve ${place} --store ${storeId ?? 1} --own-user-only`;
}
