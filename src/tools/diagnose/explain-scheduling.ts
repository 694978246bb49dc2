/** Describes PD's running, planned, refused and failed operators for a region. Pure. */
import type { OperatorState, ReportedOperator } from '../../rpc/messages/pd.js';
import type { Finding, RegionCase } from './region-case.js';

const WHAT: Readonly<Record<ReportedOperator['kind'], (operator: ReportedOperator) => string>> = {
  lead: ({ to }) => `let store ${to} lead it`,
  move: ({ from, to }) => `move a replica from store ${from} to store ${to}`,
  add: ({ to }) => `give store ${to} a replica`,
  remove: ({ from }) => `take the replica of store ${from} away`,
  merge: ({ to }) => `make it part of region ${to}`,
};

const WHO: Readonly<Record<OperatorState, string>> = {
  running: 'The control plane is about to',
  planned: 'The control plane will',
  refused: 'The control plane should, and cannot,',
  failed: 'The control plane has failed, and tries again, to',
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
