/** Judges from a survey of the running stores whether the cluster has all its replicas. Pure. */
import type { SimSurvey } from '../program.js';

/** Returns what keeps the cluster from having `wanted` healthy voters in every region and no other replicas, or '' if nothing does. */
export function shortfallOf(survey: SimSurvey | undefined, wanted: number): string {
  if (survey === undefined) return 'some keys have no leader';
  for (const { regionId, members } of survey.groups) {
    const unfit = members.find(({ isVoter, isHealthy }) => !isVoter || !isHealthy);
    if (unfit !== undefined)
      return `region ${regionId} has no healthy voter on store ${unfit.storeId}`;
    if (members.length < wanted)
      return `region ${regionId} has ${members.length} of ${wanted} replicas`;
  }
  return survey.strays.join(', ');
}
