/** The doctor's notes on what an administrator has steered: leader evictions, a pause, and the live settings. */

import { formatBytes, formatDuration } from '../../../base/text/units.js';
import type { ClusterSurvey } from '../survey.js';
import type { Candidate } from './diagnosis.js';

/** `cluster` is the value of --cluster, with the flags for access. */
export function steeringFindings({ steering, liveSettings }: ClusterSurvey, cluster: string): Candidate[] {
  const { pauseLeftMs = 0, evictions = [] } = steering ?? {};
  const { snapshotRate, logLevel } = liveSettings ?? {};
  const overrides = [
    ...(snapshotRate === undefined ? [] : [['snapshot-rate', `${formatBytes(snapshotRate)} per second`] as const]),
    ...(logLevel === undefined ? [] : [['log-level', logLevel] as const]),
  ];
  return [
    {
      id: 'leaders-evicted',
      severity: 'note',
      summary: 'An administrator keeps leaders off some stores.',
      evidence: evictions.map(({ storeId, leftMs }) => `store ${storeId} for another ${formatDuration(leftMs)}`),
      advice:
        'These stores still vote, and lead a region if no other replica can. Wait, or end it with "nokv stores drain ID --leaders 0".',
    },
    {
      id: 'balancing-paused',
      severity: 'note',
      summary: 'An administrator has paused balancing.',
      evidence: pauseLeftMs === 0 ? [] : [`for another ${formatDuration(pauseLeftMs)}`],
      advice:
        'PD still replaces lost replicas, empties drained stores, and moves replicas off a store that is running out of ' +
        'space. It merges no regions. Wait, or end the pause.',
      commands: [`nokv pd operators --pause 0 --cluster ${cluster}`],
    },
    {
      id: 'flags-overridden',
      severity: 'note',
      summary: 'Settings of the cluster override the flags of its nodes.',
      evidence: overrides.map(([name, value]) => `${name} is ${value}`),
      advice: 'These settings do not expire. If they are no longer needed, return to the flags.',
      commands: overrides.map(([name]) => `nokv cluster info --set ${name}=default --cluster ${cluster}`),
    },
  ];
}
