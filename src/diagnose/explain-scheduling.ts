/** Describes PD's running, planned, refused and failed operators for a region. Pure. */
import type { OperatorState, ReportedOperator } from '../rpc/messages/pd.js';
import type { Finding, RegionCase } from './region-case.js';

const WHAT: Readonly<Record<ReportedOperator['kind'], (operator: ReportedOperator) => string>> = {
  lead: ({ to }) => (to === 0 ? 'give the region a leader' : `transfer leadership to store ${to}`),
  move: ({ from, to }) => `move a replica from store ${from} to store ${to}`,
  add: ({ to }) => `add a replica on store ${to}`,
  remove: ({ from }) => `remove the replica on store ${from}`,
  merge: ({ to }) => `merge the region into region ${to}`,
};

const WHO: Readonly<Record<OperatorState, string>> = {
  running: 'PD is running an operator to',
  planned: 'PD plans to',
  refused: 'PD needs to, but cannot,',
  failed: 'PD will retry a failed operator to',
  done: '',
};

export function explainScheduling({ request }: RegionCase): readonly Finding[] {
  const own = request.operators.filter(({ regionId, state }) => {
    return regionId === request.regionId && state !== 'done';
  });
  return own.map((operator): Finding => {
    const { state, kind, reason, problem } = operator;
    const why = [reason, problem].filter((text) => text !== '').join('; ');
    const text = `${WHO[state]} ${WHAT[kind](operator)}: ${why}.`;
    return { kind: 'note', text, run: '' };
  });
}
