/**
 * Finds the members of a database that several processes share, for an operation that needs the workdir alone. The
 * workdir's lock does not exclude them, because no process holds it between two owners.
 */

import type { Env, Fs, MemberSite } from '../env.js';
import { LockedError, NokvError } from '../errors.js';
import { HEAD_NAME } from '../member-site.js';

/** True if members use the workdir, or have ever used it. @throws IoError */
export function hasHadMembers(fs: Fs, workdir: string): boolean {
  return fs.stat(workdir)?.isDirectory === true && fs.lstat(fs.join(workdir, HEAD_NAME)) !== undefined;
}

/**
 * True for the error with which `open` refuses a workdir in which members cannot work, such as one on a network disk.
 */
export function isUnsharable(error: unknown): boolean {
  return error instanceof NokvError && error.details['option'] === 'multiProcess';
}

/** Describes the processes of the writing members that are not proven to be dead. @throws (rejects) IoError */
export async function livingMembersOf(env: Env, workdir: string): Promise<string[]> {
  if (env.memberSite === undefined || !hasHadMembers(env.fs, workdir)) return [];
  let site: MemberSite;
  try {
    site = await env.memberSite(workdir, env);
  } catch (error) {
    if (isUnsharable(error)) return [];
    throw error;
  }
  try {
    return [...new Set(await site.livingMembers())];
  } finally {
    site.close();
  }
}

/**
 * The result stays true only while the caller holds the workdir's lock, because a new member needs an owner to join.
 * @throws (rejects) LockedError, which names the members; IoError
 */
export async function mustHaveNoMembers(env: Env, workdir: string): Promise<void> {
  const members = await livingMembersOf(env, workdir);
  if (members.length === 0) return;
  throw new LockedError(
    { workdir, holder: members.join(', '), multiProcess: true },
    { hint: 'Several processes share this database. Stop all of them' },
  );
}
