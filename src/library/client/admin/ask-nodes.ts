/** Sends a request to each store and PD member itself, and accounts for every node that gives no answer. */

import { NokvError } from '../../../base/errors.js';
import { type Feature, hasFeature } from '../../../base/features.js';
import { causeClause } from '../../../base/text/one-statement.js';
import type { Call, Result } from '../../../cluster/rpc/messages/calls.js';
import type { AdminSession, ResultOf } from './admin-session.js';
import { type NodeVersion, readSettings } from './cluster-settings.js';

/** A call, the kind of its result, and the feature that a node needs to know the call. */
export interface NodeRequest<K extends Result['kind']> {
  readonly kind: K;
  readonly call: Call;
  readonly feature: Feature<'cluster'>;
}

export interface NodeAnswers<T> {
  readonly answers: readonly { readonly node: NodeVersion; readonly result: T }[];
  /** One clause for each node without an answer, which names it. The answers are complete only if this is empty. */
  readonly gaps: readonly string[];
}

/** @throws NokvError NOKV_DENIED if the caller may not make the call; as `readSettings` */
export async function askNodes<K extends Result['kind']>(
  session: AdminSession,
  request: NodeRequest<K>,
): Promise<NodeAnswers<ResultOf<K>>> {
  const { nodes, pdProblem } = await readSettings(session);
  const outcomes = await Promise.all(
    nodes.map(async (node) => {
      const obstacle = obstacleOf(node, request.feature);
      if (obstacle !== '') return obstacle;
      try {
        return { node, result: await askNode(session, node, request) };
      } catch (error) {
        if (!(error instanceof NokvError) || error.code === 'NOKV_DENIED') throw error;
        return obstacleOf({ ...node, problem: error.message }, request.feature);
      }
    }),
  );
  const gaps = outcomes.filter((one) => typeof one === 'string');
  if (pdProblem !== '') gaps.push(`PD cannot list its members and the stores: ${causeClause(pdProblem)}`);
  return { answers: outcomes.filter((one) => typeof one !== 'string'), gaps };
}

/** Requires that `obstacleOf` is empty, because a node closes the connection at a call that it does not know. */
export function askNode<K extends Result['kind']>(
  session: AdminSession,
  { address, storeId }: NodeVersion,
  { kind, call }: NodeRequest<K>,
): Promise<ResultOf<K>> {
  return session.call(kind, address, call, { expected: { clusterId: '', storeId } });
}

/** Returns why the node cannot answer a call that needs this feature, or ''. */
export function obstacleOf(node: NodeVersion, feature: Feature<'cluster'>): string {
  const name = node.address === '' ? node.name : `${node.name} at ${node.address}`;
  if (node.problem !== '') return `${name} gave no answer: ${causeClause(node.problem)}`;
  if (hasFeature('cluster', node.versionMax, feature)) return '';
  return `${name} runs nokv ${node.nokvVersion ?? 'of an earlier release'}, which is too old for this command`;
}

/** Returns the error of a command whose report lacks some nodes. `what` is the report, such as "The list". */
export function incompleteError(what: string, gaps: readonly string[]): NokvError {
  return new NokvError('NOKV_UNHEALTHY', `${what} is incomplete: ${gaps.join('; ')}`, {
    hint: 'Start or upgrade these nodes, and run the command again',
  });
}
