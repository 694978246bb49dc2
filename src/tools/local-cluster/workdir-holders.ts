/**
 * Finds the processes that use the workdirs of a playground although it did not start them, such as a
 * `nokv serve --join`.
 */

import type { DirectoryLock } from '../../base/env.js';
import { IoError, LockedError, NokvError } from '../../base/errors.js';
import { LOCK_NAME } from '../../base/files/marker-names.js';
import { lockPatiently } from '../../base/files/patient-lock.js';
import { sightLock } from '../../env/lock/lock-sighting.js';
import { createNodeEnv } from '../../env/node-env.js';
import { pathSeenFrom } from '../../env/node-processes.js';
import { errnoOf } from '../../env/system-error.js';
import type { NodePlace } from './node-process.js';

const { fs, clock, host, log } = createNodeEnv({ logLevel: 'warn' });

/** A node that has just been killed may keep its lock for a moment. */
const EXIT_MS = 1000;

/**
 * Returns a sentence that names the living holder of a node's workdir, or undefined if the LOCK file shows none. It
 * takes no lock.
 */
export function holderText(home: string, { name, workdir }: NodePlace): string | undefined {
  try {
    const lock = sightLock(fs.join(pathSeenFrom(home, workdir), LOCK_NAME), host);
    return lock?.state === 'alive' ? heldText(name, lock.holder) : undefined;
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return undefined;
  }
}

const heldText = (name: string, holder: string): string =>
  `the workdir of ${name} is held by ${holder}, which "nokv cluster" did not start`;

/**
 * Proves that no process uses the workdirs, by taking their locks. The locks are released again, because Windows cannot
 * delete an open file. @throws (rejects) NokvError NOKV_LOCKED
 */
export async function mustBeUnheld(home: string, nodes: readonly NodePlace[]): Promise<void> {
  const locks: DirectoryLock[] = [];
  try {
    for (const node of nodes) {
      const lock = await lockOf(home, node);
      if (lock !== undefined) locks.push(lock);
    }
  } finally {
    for (const lock of locks) lock.release();
  }
}

async function lockOf(home: string, node: NodePlace): Promise<DirectoryLock | undefined> {
  const workdir = pathSeenFrom(home, node.workdir);
  const refusal = (text: string, cause: unknown): NokvError =>
    new NokvError('NOKV_LOCKED', `Cannot delete the cluster: ${text}`, {
      hint: 'Stop that process, and run this command again',
      details: { workdir },
      cause,
    });
  try {
    return await lockPatiently(() => fs.lockDirectory(workdir), clock, log, EXIT_MS);
  } catch (error) {
    if (error instanceof LockedError) throw refusal(heldText(node.name, String(error.details['holder'])), error);
    if (!(error instanceof IoError)) throw error;
    // The workdir is missing, or its disk is full. The deletion must work then too, so the LOCK file decides.
    const text = holderText(home, node);
    if (text !== undefined) throw refusal(text, error);
    return undefined;
  }
}
