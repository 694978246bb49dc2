/** What the Lua scripts of the Redis gateway need from Node and from packages. */

import { createHash } from 'node:crypto';
import { luaBinary } from './lua-binary.js';

export const SCRIPT_TOOLS = {
  luaBinary,
  sha1: (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex'),
};
