/** The status of a replica as plain data, for diagnostics, tests and schedulers. All values are copies. */

import { ProgressMap, type Progress } from './progress.js';
import type { Raft } from './raft.js';
import { HardState, SoftState, STATE_LEADER } from './state.js';
import type { TrackerConfig } from './tracker.js';

export class BasicStatus {
  readonly id: number;
  readonly hardState: HardState;
  readonly softState: SoftState;
  readonly applied: number;
  /** The target of a leader transfer in progress, or NONE. */
  readonly leadTransferee: number;

  constructor(r: Raft) {
    this.id = r.id;
    this.hardState = new HardState(r.term, r.vote, r.log.committed);
    this.softState = new SoftState(r.lead, r.state);
    this.applied = r.log.applied;
    this.leadTransferee = r.leadTransferee;
  }
}

export class Status extends BasicStatus {
  readonly config: TrackerConfig;
  /** Empty unless this node leads. */
  readonly progress = new ProgressMap();

  constructor(r: Raft) {
    super(r);
    this.config = r.tracker.config.clone();
    if (r.state !== STATE_LEADER) return;
    for (const progress of r.tracker.progress.all) this.progress.set(copyOf(progress));
  }
}

function copyOf(progress: Progress): Progress {
  const copy = progress.clone();
  copy.inflights = progress.inflights.clone();
  return copy;
}
