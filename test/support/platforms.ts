/** The platforms that a simulated machine can imitate. */

import type { SimPlatform } from '../../src/tools/sim/env/mem-fs.js';
import { IS_FULL } from './depth.js';

export const PLATFORMS = {
  Linux: {},
  Windows: { isWindows: true, hasBootId: false },
  'POSIX without a boot id': { hasBootId: false },
  'Windows without hard links': { isWindows: true, hasBootId: false, hasHardLinks: false },
} as const satisfies Record<string, SimPlatform>;

export type PlatformName = keyof typeof PLATFORMS;

const NAMES = Object.keys(PLATFORMS) as PlatformName[];

/** Returns all platforms at the full depth. At the short depth, consecutive turns get one platform each. */
export const platformsAt = (turn: number): readonly PlatformName[] => (IS_FULL ? NAMES : [NAMES[turn % NAMES.length]!]);
