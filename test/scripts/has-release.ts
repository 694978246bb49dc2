import { isInClone, releaseOf, RELEASES } from '../../scripts/lib/releases.mjs';
import { hasOptional } from '../support/requires.js';

/** A condition for `it.runIf`: the git history has this release, and therefore all later ones. */
export function hasRelease(version: string): boolean {
  const { commit } = releaseOf(version);
  return hasOptional(`commit ${commit}`, isInClone(commit));
}

/** The condition of every test that builds or runs a release. The earlier ones only leave their golden files. */
export const hasPreviousRelease = (): boolean => hasRelease(RELEASES[0].version);
