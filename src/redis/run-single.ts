/** Runs a command outside transactions and scripts, where a read that turns out to be large may continue in steps. */

import { compareArrays } from '../base/bytes/bytes.js';
import { type DataCommand, runData } from './command.js';
import { type Keyspace, READ_TOO_LARGE } from './keyspace/keyspace.js';
import { ROW_BYTES } from './keyspace/memory-guard.js';
import { LargeRead } from './large-reads/large-read.js';
import { ownArguments } from './protocol/own-arguments.js';
import type { Reply } from './protocol/reply.js';

/**
 * Like `runData`, but a command with a stepwise form gives up once it has read `stepBytes`, unless that is 0. The
 * closure then succeeds with a LargeRead, so its other effects stand: the keys that it has opened are counted and
 * tracked, and the expired hash fields that it has met are deleted.
 */
export function runSingle(
  command: DataCommand,
  keyspace: Keyspace,
  args: readonly Buffer[],
  stepBytes: number,
): Reply | LargeRead {
  const { inSteps } = command;
  const { view, db, protocol } = keyspace;
  if (inSteps === undefined || view.snapshot === undefined) return runData(command, keyspace, args);
  keyspace.rowBytesMax = stepBytes;
  try {
    return runData(command, keyspace, args);
  } catch (error) {
    if (error !== READ_TOO_LARGE) throw error;
    const snapshot = view.snapshot();
    return new LargeRead(inSteps, ownArguments(args), db, protocol, snapshot);
  }
}

/**
 * Returns the arguments that a command can get to before it gives up. Only their keys are worth fetching in advance.
 * The least and the greatest of the other keys follow, so that a cluster takes a snapshot for all regions that the
 * later steps will read.
 */
export function firstStepOf(command: DataCommand, args: readonly Buffer[], stepBytes: number): readonly Buffer[] {
  if (command.name !== 'mget' || stepBytes === 0) return args;
  const count = 2 + Math.floor(stepBytes / ROW_BYTES);
  if (args.length <= count + 2) return args;
  let least = args[count] as Buffer;
  let greatest = least;
  for (let i = count + 1; i < args.length; i++) {
    const key = args[i] as Buffer;
    if (compareArrays(key, least) < 0) least = key;
    else if (compareArrays(key, greatest) > 0) greatest = key;
  }
  return [...args.slice(0, count), least, greatest];
}
