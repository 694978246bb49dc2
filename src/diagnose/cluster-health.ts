/** Sums up a survey of a cluster in one line, for `nokv top`, `nokv stats` and `nokv cluster health`. */
import type { Clock } from '../base/env.js';
import { NokvError, type NokvErrorCode } from '../base/errors.js';
import { formatCountOf } from '../base/text/units.js';
import { Poller } from '../base/time/poll.js';
import type { ClusterSurvey } from './survey.js';

const POLL_MS = 200;
/** A survey fails with one of these codes if no node answers. Other errors, such as a wrong secret, say nothing about health. */
const NO_ANSWER: readonly NokvErrorCode[] = ['NOKV_IO', 'NOKV_BUSY', 'NOKV_TIMEOUT'];

/** Returns the problems as a list such as "1 store down, 3 regions degraded", or '' if there are none. */
export function surveyProblem(survey: ClusterSurvey): string {
  const { stores, regions, controlPlane, controlPlaneMembers, gaps } = survey;
  const some = <T>(
    all: readonly T[],
    one: string,
    what: string,
    isSo: (item: T) => boolean,
  ): string[] => {
    const { length } = all.filter(isSo);
    return length === 0 ? [] : [`${formatCountOf(length, one)} ${what}`];
  };
  const problems = [
    ...some(stores, 'store', 'down', ({ state }) => state === 'down'),
    ...some(regions, 'region', 'without a leader', ({ leader }) => leader === null),
    ...some(regions, 'region', 'degraded', ({ troubles }) => troubles.includes('down-peer')),
    ...some(gaps, 'key range', 'unserved', () => true),
    ...some(controlPlaneMembers, 'control plane member', 'down', ({ isUp }) => !isUp),
    ...(controlPlane === 'down' ? ['control plane down'] : []),
  ];
  return problems.join(', ');
}

/**
 * Repeats a survey until the cluster is healthy or `waitMs` has passed. Returns the last problem, or ''.
 * @throws (rejects) NokvError if the nodes refuse the caller
 */
export async function awaitHealth(
  survey: () => Promise<ClusterSurvey>,
  clock: Clock,
  waitMs: number,
): Promise<string> {
  const poller = new Poller(clock, { timeoutMs: waitMs, delayMs: POLL_MS });
  for (; ; await poller.sleep()) {
    const problem = await survey().then(surveyProblem, (error: unknown) => {
      if (!(error instanceof NokvError) || !NO_ANSWER.includes(error.code)) throw error;
      return `no node answers (${error.message})`;
    });
    if (problem === '' || poller.isOver) return problem;
  }
}
