/**
 * The checker's model of configuration changes, written from the rules independently of the core. All functions are
 * pure functions over ConfState.
 */

import { TRANSITION_AUTO, TRANSITION_JOINT_EXPLICIT } from '../../../src/raft/core/conf-change.js';
import {
  CONF_ADD_LEARNER,
  CONF_ADD_NODE,
  CONF_REMOVE_NODE,
  ConfState,
  type AnyConfChange,
  type ConfChangeSingle,
} from '../../../src/raft/core/index.js';

interface Sets {
  readonly voters: Set<number>;
  readonly learners: Set<number>;
  readonly outgoing: Set<number>;
  readonly learnersNext: Set<number>;
}

/** Returns the configuration after the change, or undefined if the change must be rejected. */
export function changed(before: ConfState, change: AnyConfChange): ConfState | undefined {
  const singles: readonly ConfChangeSingle[] = change.version === 1 ? [change] : change.changes;
  const transition = change.version === 1 ? TRANSITION_AUTO : change.transition;
  const isJoint = before.votersOutgoing.length > 0;
  if (singles.length === 0 && transition === TRANSITION_AUTO) {
    return isJoint ? left(before) : undefined;
  }
  if (isJoint) return undefined;
  const entersJoint = transition !== TRANSITION_AUTO || singles.length > 1;
  if (entersJoint && before.voters.length === 0) return undefined;
  const sets: Sets = {
    voters: new Set(before.voters),
    learners: new Set(before.learners),
    outgoing: new Set(entersJoint ? before.voters : []),
    learnersNext: new Set(before.learnersNext),
  };
  for (const single of singles) apply(sets, single);
  if (sets.voters.size === 0) return undefined;
  if (!entersJoint && distance(before.voters, sets.voters) > 1) return undefined;
  return stateOf(sets, entersJoint && transition !== TRANSITION_JOINT_EXPLICIT);
}

function left(before: ConfState): ConfState {
  const learners = [...before.learners, ...before.learnersNext];
  return new ConfState(before.voters, learners.sort(ascending), [], [], false);
}

function apply(sets: Sets, { type, nodeId }: ConfChangeSingle): void {
  if (nodeId === 0) return;
  const { voters, learners, outgoing, learnersNext } = sets;
  const isVoting = voters.has(nodeId) || outgoing.has(nodeId);
  if (type === CONF_ADD_NODE) {
    learners.delete(nodeId);
    learnersNext.delete(nodeId);
    voters.add(nodeId);
  } else if (type === CONF_ADD_LEARNER) {
    if (learners.has(nodeId)) return;
    voters.delete(nodeId);
    // The node still votes in the outgoing half, and becomes a learner when the joint configuration ends.
    if (isVoting && outgoing.has(nodeId)) learnersNext.add(nodeId);
    else learners.add(nodeId);
  } else if (type === CONF_REMOVE_NODE) {
    voters.delete(nodeId);
    learners.delete(nodeId);
    learnersNext.delete(nodeId);
  }
}

function stateOf(sets: Sets, autoLeave: boolean): ConfState {
  const sorted = (set: Set<number>): number[] => [...set].sort(ascending);
  return new ConfState(
    sorted(sets.voters),
    sorted(sets.learners),
    sorted(sets.outgoing),
    sorted(sets.learnersNext),
    autoLeave,
  );
}

function distance(before: readonly number[], after: ReadonlySet<number>): number {
  const kept = before.filter((id) => after.has(id)).length;
  return before.length - kept + (after.size - kept);
}

const ascending = (a: number, b: number): number => a - b;

/** True for a majority of the voters and, in a joint configuration, also of the outgoing voters. */
export function isQuorum(conf: ConfState, has: (id: number) => boolean): boolean {
  return isMajority(conf.voters, has) && isMajority(conf.votersOutgoing, has);
}

function isMajority(ids: readonly number[], has: (id: number) => boolean): boolean {
  if (ids.length === 0) return true;
  let count = 0;
  for (const id of ids) if (has(id)) count++;
  return count * 2 > ids.length;
}

/** True if the node is a member in any role. */
export function isMember(conf: ConfState, id: number): boolean {
  return conf.voters.includes(id) || conf.learners.includes(id) || conf.votersOutgoing.includes(id);
}

/** Formats a configuration as one line. Equal configurations give equal lines. */
export function confText(conf: ConfState): string {
  const part = (name: string, ids: readonly number[]): string => (ids.length === 0 ? '' : ` ${name}=${ids.join(',')}`);
  return (
    `voters=${conf.voters.join(',')}${part('outgoing', conf.votersOutgoing)}` +
    `${part('learners', conf.learners)}${part('next', conf.learnersNext)}` +
    (conf.autoLeave ? ' autoleave' : '')
  );
}
