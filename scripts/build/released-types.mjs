/**
 * The names that a release exposed under `nokv/internal-types`, and that the source no longer declares at the same
 * path. A program's declaration files may import them. The build appends each text to the declarations of its module,
 * and publishes the module even if no entry point reaches it. These paths have no code, so a function that the source
 * has dropped needs only its signature.
 */
export const RELEASED_TYPES = {
  'api/db': 'export { ByteDb as Db };',
  'api/open-workdir': `
export declare function joinWorkdir(workdir: string, optionsFile: string | undefined): Promise<import('./db.js').Db | undefined>;`,
  'backup/log/alternatives': `
export type { ChosenState, RestoreRequest } from '../history/alternatives.js';
export { alternativesWarning, howToRestore } from '../history/alternatives-warning.js';`,
  'backup/log/bases': "export declare function departureOfBackup(backup: FullBackup): import('./origin.js').Departure;",
  'backup/log/doubts': "export * from '../history/doubts.js';",
  'backup/log/origin': `
import type { ChainOrigin, Origin } from '../history/origin.js';
export { joinAncestors, notedDatabase, OriginNote } from '../history/origin.js';
export type { ChainOrigin, Origin };
export interface Departure {
  readonly chain?: string | undefined;
  readonly sequence?: number | undefined;
  readonly atMs?: number | undefined;
  readonly backup?: { readonly createdMs: number; readonly run: string | undefined } | undefined;
}
export declare const isOfRestore: (departure: Departure | undefined) => boolean;
export declare function departureFrom(note: Origin | undefined, ids: ReadonlySet<string>): Departure | undefined;
export declare function departureOf(json: unknown): Departure | undefined;
export declare function chainOriginOf(json: unknown): ChainOrigin | undefined;`,
  'backup/target/target': "export { isMarked, unmarkedTarget } from './marker.js';",
  'base/key-types': "export * from './encryption-keys/key-types.js';",
  'client/cluster-calls': "export { RunningCalls } from '../base/running-calls.js';",
  'client/write/contention': 'export declare const isDefinition: (read: Unchanged) => boolean;',
  'engine/background/alarm': `
export declare const LEAP_MARGIN_MS = 3600000;
export declare class CautiousClock {
  #private;
  constructor(clock: Clock);
  nowMs(): number;
}`,
  'engine/compaction/picker': `
export declare function pickOldTable(
  tree: Tree,
  options: PickOptions,
  context: PickContext,
  fileNumberEnd: number,
): CompactionPick | undefined;`,
  'engine/core': "export type NameSync = 'blocking' | 'deferred';",
  'engine/recovery/wal-recovery':
    'export declare function replaySegments(env: Env, workdir: string, version: Version, context: ReplayContext): ReplayedSegment[];',
  'engine/requests': `
export * from '../requests/checks.js';
export * from '../requests/families.js';
export * from '../requests/option-names.js';
export * from '../requests/types.js';`,
  'engine/sst/table-reader': "export { LoadedIndex } from './loaded-index.js';",
  'engine/watch/retention-file':
    'export declare function storeRetention(fs: Fs, workdir: string, settings: RetentionSettings): void;',
};
