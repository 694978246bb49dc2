/**
 * The public API of `nokv/level`: abstract-level databases, for programs that use classic-level or a package that
 * builds on it. See docs/guides/level.md.
 * @module
 */

import { ClusterLevel } from './cluster-level.js';
import { Level } from './level.js';

export { ClusterLevel, Level };
/** The class name that programs written for classic-level import. */
export { Level as ClassicLevel };
export type { ClusterLevelOptions } from './cluster-level.js';
export type { LevelOpenOptions, LevelOptions, LevelWriteOptions } from './options.js';
