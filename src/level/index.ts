/**
 * The public API of `nokv/level`: an abstract-level database, for programs on classic-level and what stands on it.
 *
 * @example
 * import { Level } from 'nokv/level';
 * const db = new Level('./data', { valueEncoding: 'json' });
 * await db.put('a', { count: 1 });
 * for await (const [key, value] of db.iterator({ gte: 'a' })) console.log(key, value);
 */
import { ClusterLevel } from './cluster-level.js';
import { Level } from './level.js';

export { ClusterLevel, Level };
/** The class name that programs written for classic-level import. */
export { Level as ClassicLevel };
export type { ClusterLevelOptions } from './cluster-level.js';
export type { LevelOpenOptions, LevelOptions } from './options.js';
