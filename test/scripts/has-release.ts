import { isInClone, releaseOf, RELEASES } from '../../scripts/lib/releases.mjs';
import { IS_FULL } from '../support/depth.js';
import { hasOptional } from '../support/requires.js';

/** A condition for `it.runIf`: the git history has this release, and therefore all later ones. */
export function hasRelease(version: string): boolean {
  const { commit } = releaseOf(version);
  return hasOptional(`commit ${commit}`, isInClone(commit));
}

/**
 * The condition of every test that builds or runs a release. The short depth runs only the latest one, so that CI does
 * not grow with each release. It opens the golden files of the others instead.
 */
export const hasReleaseToRun = (version: string): boolean =>
  (IS_FULL || version === RELEASES[0].version) && hasRelease(version);
