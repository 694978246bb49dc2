/** The flags that the chaos test and the upgrade test share. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { integerOf } from '../../lib/usage.mjs';

export const SHARED_FLAGS = {
  seed: { type: 'string', default: '1' },
  port: { type: 'string' },
  'pause-ms': { type: 'string', default: '400' },
  verbose: { type: 'boolean', default: false },
};

export function sharedSettings(flags) {
  return {
    seed: integerOf(flags, 'seed', 0, 2 ** 32 - 1),
    port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
    pauseMs: integerOf(flags, 'pause-ms', 0, 2000),
    isVerbose: flags.verbose,
  };
}

/** Returns the absolute path of a checkout. Throws a RangeError unless it has been built. */
export function builtCheckout(path) {
  if (existsSync(join(path, 'dist/node/client/index.js'))) return resolve(path);
  throw new RangeError(`${path} is not a built checkout of nokv: run "npm run build" there`);
}
