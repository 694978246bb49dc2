/** Sums up a survey of a cluster in one line, for `nokv top`, `nokv stats` and `nokv cluster health`. */

import { formatCountOf } from '../../base/text/units.js';
import type { ClusterSurvey } from '../../tools/diagnose/survey.js';

/** Returns the problems as a list such as "1 store down, 3 regions degraded", or '' if there are none. */
export function surveyProblem(survey: ClusterSurvey): string {
  const { stores, regions, controlPlane, controlPlaneMembers, gaps } = survey;
  const some = <T>(all: readonly T[], one: string, what: string, isSo: (item: T) => boolean): string[] => {
    const { length } = all.filter(isSo);
    return length === 0 ? [] : [`${formatCountOf(length, one)} ${what}`];
  };
  const problems = [
    ...some(stores, 'store', 'down', ({ state }) => state === 'down'),
    ...some(regions, 'region', 'without a leader', ({ leader }) => leader === null),
    ...some(survey.degradedRegions, 'region', 'degraded', () => true),
    ...some(gaps, 'key range', 'unserved', () => true),
    ...some(controlPlaneMembers, 'control plane member', 'down', ({ isUp }) => !isUp),
    ...(survey.missingVotes.length > 0 ? ['control plane short of voters'] : []),
    ...(controlPlane === 'down' ? ['control plane down'] : []),
  ];
  return problems.join(', ');
}
