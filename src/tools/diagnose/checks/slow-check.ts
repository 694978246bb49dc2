/** The finding about nodes that have had many slow requests. */

import { SLOW_MS } from '../../../base/slow/slow-record.js';
import { RECENT_SLOW_MS } from '../../../cluster/rpc/slow/slow-view.js';
import type { ClusterSurvey } from '../survey.js';
import type { Candidate } from './diagnosis.js';

/** The check counts seconds instead of requests, because one short pause makes every request in progress slow. */
const SLOW_SECONDS_MIN = 20;

export function checkSlowRequests(slowSeconds: ClusterSurvey['slowSeconds'] = {}, cluster: string): Candidate {
  const minutes = RECENT_SLOW_MS / 60_000;
  return {
    id: 'slow-requests',
    severity: 'note',
    summary: `Many requests have taken ${SLOW_MS} ms or longer.`,
    evidence: Object.entries(slowSeconds)
      .filter(([, seconds]) => seconds >= SLOW_SECONDS_MIN)
      .map(([node, seconds]) => `${node} had slow requests in ${seconds} seconds of the last ${minutes} minutes`),
    advice: 'List their clients and causes with "nokv slow"; see docs/operations/slow-requests.md.',
    commands: [`nokv slow --since ${minutes}m --cluster ${cluster}`],
  };
}
