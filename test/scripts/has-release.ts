import { isInClone, releaseOf } from '../../scripts/lib/releases.mjs';
import { hasOptional } from '../requires.js';

/** A condition for `it.runIf`: the git history has this release, and therefore all later ones. */
export function hasRelease(version: string): boolean {
  const { commit } = releaseOf(version);
  return hasOptional(`commit ${commit}`, isInClone(commit));
}
