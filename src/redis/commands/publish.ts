/**
 * PUBLISH and SPUBLISH. They are data commands, so that a message of a transaction or a script goes out with its
 * commit.
 */

import type { DataCommand, KeyCommand } from '../command.js';
import { keyCommand, NO_KEYS, ONE_KEY } from './command-specs.js';

const FLAGS = ['pubsub', 'loading', 'stale', 'fast', 'may_replicate'] as const;

function publish(isShard: boolean): KeyCommand['run'] {
  return ({ listener }, args) => listener?.publish(args[1] as Buffer, args[2] as Buffer, isShard) ?? 0;
}

export const PUBLISH_COMMANDS: readonly DataCommand[] = [
  keyCommand('publish', 3, FLAGS, NO_KEYS, publish(false)),
  {
    ...keyCommand('spublish', 3, FLAGS, ONE_KEY, publish(true)),
    // Clients route by the channel, but it is no key.
    findKeys: () => [],
  },
];
