/**
 * Removes the keys from the views of the cluster page, for a user who may not read all keys. The node that the user
 * has called does this, because only that node knows the user.
 *
 * Besides the bounds of regions, the messages of errors are removed, because they may quote a key.
 */

import { HIDDEN_BOUND } from '../../../base/hidden-bounds.js';
import { MEASURES } from './traffic-history.js';
import type { AlarmView, ClusterView, FindingView, RegionView, TrafficView } from './view-types.js';
import { CLUSTER_VIEW, MEMBER_ALARMS_VIEW } from './views.js';

/** The details of these alarms describe a machine or a store, and never its rows. */
const KEYLESS_ALARM =
  /^(?:disk-|certificate-|control-plane-|tls-|descriptors$|pd-unreachable$|overloaded$|duplicate-store$|lost-replica$)/;
/** The explanation of a region may name its bounds, and quote errors. */
const ABOUT_REGION = /^region \d+:? /;

/** An empty string stands for the lack of a bound, which reveals no key. */
const hidden = (key: string): string => (key === '' ? '' : HIDDEN_BOUND);

/** The views that have keys, each with the function that removes them. */
const REMOVERS = new Map<string, (view: never) => object>([
  [CLUSTER_VIEW, clusterWithoutKeys],
  [MEMBER_ALARMS_VIEW, alarmsWithoutKeys],
  ['findings', findingsWithoutKeys],
  ...MEASURES.map((name) => [name, trafficWithoutKeys] as const),
]);

/** Takes and returns the named view as JSON. */
export function viewWithoutKeys(name: string, json: string): string {
  const remove = REMOVERS.get(name);
  return remove === undefined ? json : JSON.stringify(remove(JSON.parse(json) as never));
}

function clusterWithoutKeys(view: ClusterView): ClusterView {
  const regionOf = ([id, start, end, ...rest]: RegionView): RegionView => [id, hidden(start), hidden(end), ...rest];
  return {
    ...view,
    hidesKeys: true,
    regions: view.regions.map(regionOf),
    alarms: alarmsWithoutKeys(view.alarms),
    operators: view.operators.map((operator) => ({ ...operator, problem: '' })),
    snapshots: view.snapshots?.map((snapshot) => ({ ...snapshot, problem: '' })),
    snapshotLines: view.snapshotLines.map((line) => line.replace(/: failed: .*/s, ': failed')),
  };
}

/** The text of an alarm has its detail after the first colon. */
function alarmsWithoutKeys(alarms: readonly AlarmView[]): AlarmView[] {
  return alarms.map((alarm) =>
    KEYLESS_ALARM.test(alarm.kind) ? alarm : { ...alarm, text: alarm.text.replace(/: .*/s, '') },
  );
}

function findingsWithoutKeys(findings: readonly FindingView[]): FindingView[] {
  return findings.map((finding) => {
    const lines = finding.id === 'keys-unserved' ? [] : finding.evidence;
    return { ...finding, evidence: lines.filter((line) => !ABOUT_REGION.test(line)) };
  });
}

function trafficWithoutKeys(view: TrafficView): TrafficView {
  return { ...view, starts: view.starts.map(hidden) };
}
