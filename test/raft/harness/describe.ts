/** Values of the Raft core as text, in the format of etcd's raft. The scripted tests compare this text. */

import { decodeEntryChange } from '../../../src/raft/core/conf-change-codec.js';
import {
  asV2,
  CONF_ADD_LEARNER,
  CONF_ADD_NODE,
  CONF_REMOVE_NODE,
  CONF_UPDATE_NODE,
  type ConfChangeSingle,
} from '../../../src/raft/core/conf-change.js';
import { ENTRY_NORMAL, type Entries, type Entry } from '../../../src/raft/core/entry.js';
import { quoteBytes } from '../../../src/raft/core/go-text.js';
import { hex, LOCAL_APPEND_THREAD, LOCAL_APPLY_THREAD, NONE } from '../../../src/raft/core/ids.js';
import { messageTypeName, type Message } from '../../../src/raft/core/messages.js';
import { type ProgressMap, progressStateName } from '../../../src/raft/core/progress.js';
import type { Ready } from '../../../src/raft/core/ready.js';
import {
  isEmptyHardState,
  stateName,
  type ConfState,
  type HardState,
  type ReadState,
  type Snapshot,
  type SoftState,
} from '../../../src/raft/core/state.js';
import type { Status } from '../../../src/raft/core/status.js';

const ENTRY_TYPE_NAMES = ['EntryNormal', 'EntryConfChange', 'EntryConfChangeV2'] as const;

/** How the data of a normal entry is shown. */
export type EntryFormatter = (data: Uint8Array) => string;

export function describeHardState(state: HardState): string {
  const vote = state.vote === NONE ? '' : ` Vote:${state.vote}`;
  return `Term:${state.term}${vote} Commit:${state.commit}`;
}

export function describeSoftState(state: SoftState): string {
  return `Lead:${state.lead} State:${stateName(state.raftState)}`;
}

export function describeConfState(state: ConfState): string {
  return (
    `Voters:${listText(state.voters)} VotersOutgoing:${listText(state.votersOutgoing)} ` +
    `Learners:${listText(state.learners)} LearnersNext:${listText(state.learnersNext)} ` +
    `AutoLeave:${state.autoLeave}`
  );
}

export function describeSnapshot(snapshot: Snapshot): string {
  const { index, term, confState } = snapshot;
  return `Index:${index} Term:${term} ConfState:${describeConfState(confState)}`;
}

export function describeReady(ready: Ready, format: EntryFormatter = quoteBytes): string {
  let text = '';
  if (ready.softState !== undefined) text += `${describeSoftState(ready.softState)}\n`;
  if (ready.hardState !== undefined && !isEmptyHardState(ready.hardState)) {
    text += `HardState ${describeHardState(ready.hardState)}\n`;
  }
  if (ready.readStates.length > 0) {
    text += `ReadStates [${ready.readStates.map(describeReadState).join(' ')}]\n`;
  }
  if (ready.entries.length > 0) text += `Entries:\n${describeEntries(ready.entries, format)}`;
  if (ready.snapshot !== undefined) text += `Snapshot ${describeSnapshot(ready.snapshot)}\n`;
  if (ready.committedEntries.length > 0) {
    text += `CommittedEntries:\n${describeEntries(ready.committedEntries, format)}`;
  }
  if (ready.messages.length > 0) {
    text += `Messages:\n${ready.messages.map((m) => `${describeMessage(m, format)}\n`).join('')}`;
  }
  return text === '' ? '<empty Ready>' : `Ready MustSync=${ready.mustSync}:\n${text}`;
}

function describeReadState(state: ReadState): string {
  return `{${state.index} ${listText(state.requestContext)}}`;
}

export function describeMessage(m: Message, format: EntryFormatter = quoteBytes): string {
  return describeIndented('', m, format);
}

function describeIndented(indent: string, m: Message, format: EntryFormatter): string {
  let text =
    `${indent}${describeTarget(m.from)}->${describeTarget(m.to)} ${messageTypeName(m.type)} ` +
    `Term:${m.term} Log:${m.logTerm}/${m.index}`;
  if (m.reject) text += ` Rejected (Hint: ${m.rejectHint})`;
  if (m.commit !== 0) text += ` Commit:${m.commit}`;
  if (m.vote !== NONE) text += ` Vote:${m.vote}`;
  const entries = m.entries.map((entry) => describeEntry(entry, format));
  if (entries.length === 1) {
    text += ` Entries:[${entries[0] ?? ''}]`;
  } else if (entries.length > 1) {
    text += ` Entries:[${entries.map((entry) => `\n${indent}  ${entry}`).join('')}\n${indent}]`;
  }
  if (m.snapshot !== undefined && m.snapshot.index !== 0) {
    text += `\n${indent}  Snapshot: ${describeSnapshot(m.snapshot)}`;
  }
  if (m.responses.length > 0) {
    const responses = m.responses.map((one) => describeIndented(`${indent}  `, one, format));
    text += ` Responses:[\n${responses.join('\n')}\n${indent}]`;
  }
  return text;
}

function describeTarget(id: number): string {
  switch (id) {
    case NONE:
      return 'None';
    case LOCAL_APPEND_THREAD:
      return 'AppendThread';
    case LOCAL_APPLY_THREAD:
      return 'ApplyThread';
    default:
      return hex(id);
  }
}

/** A line per entry. */
export function describeEntries(entries: Entries, format: EntryFormatter = quoteBytes): string {
  return entries.map((entry) => `${describeEntry(entry, format)}\n`).join('');
}

export function describeEntry(entry: Entry, format: EntryFormatter = quoteBytes): string {
  const data = entry.type === ENTRY_NORMAL ? format(entry.data) : describeChangeOf(entry);
  const tail = data === '' ? '' : ` ${data}`;
  return `${entry.term}/${entry.index} ${ENTRY_TYPE_NAMES[entry.type]}${tail}`;
}

function describeChangeOf(entry: Entry): string {
  try {
    const change = decodeEntryChange(entry);
    return change === undefined ? '' : confChangesText(asV2(change).changes);
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** "v1 l2 r3 u4": voter, learner, removed, updated. */
export function confChangesText(changes: readonly ConfChangeSingle[]): string {
  return changes.map(({ type, nodeId }) => `${letterOf(type)}${nodeId}`).join(' ');
}

function letterOf(type: number): string {
  switch (type) {
    case CONF_ADD_NODE:
      return 'v';
    case CONF_ADD_LEARNER:
      return 'l';
    case CONF_REMOVE_NODE:
      return 'r';
    case CONF_UPDATE_NODE:
      return 'u';
    default:
      return 'unknown';
  }
}

/** Numbers as the verb %v prints a slice of them. */
function listText(values: Iterable<number>): string {
  return `[${Array.from(values).join(' ')}]`;
}

/** A status as JSON, with the fields that etcd prints. */
export function statusJson(status: Status): Record<string, unknown> {
  const progress: Record<string, unknown> = {};
  for (const one of status.progress.all) {
    progress[hex(one.id)] = {
      match: one.match,
      next: one.next,
      state: progressStateName(one.state),
    };
  }
  return {
    id: hex(status.id),
    term: status.hardState.term,
    vote: hex(status.hardState.vote),
    commit: status.hardState.commit,
    lead: hex(status.softState.lead),
    raftState: stateName(status.softState.raftState),
    applied: status.applied,
    progress,
    leadtransferee: hex(status.leadTransferee),
  };
}

/** One line per node. */
export function describeProgress({ all }: ProgressMap): string {
  return all.map((progress) => `${progress.id}: ${String(progress)}\n`).join('');
}
