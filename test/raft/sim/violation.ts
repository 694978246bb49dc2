/** A violated invariant. The name identifies the invariant, and the message describes the observation. */

/** Every invariant that the checker watches, by name. */
export const INVARIANTS = [
  'election-safety', // A term has at most one leader, which is not elected in it again after a restart.
  'election-quorum', // A leader has durable votes from a quorum of the current configuration, including its own.
  'leader-append-only', // A leader never replaces entries in its log.
  'log-matching', // Entries with the same index and term have the same content and predecessor on every node.
  'leader-completeness', // An entry that was committed in a term is in the log of every leader of a later term.
  'commit-quorum', // An entry that a leader commits is durable on a quorum.
  'commit-term', // A leader commits by counting replicas only for entries of its own term.
  'commit-truth', // No node considers an entry committed that is not in the committed log.
  'state-machine-safety', // All nodes apply the same entries in the same order, once each.
  'durable-state', // Term and commit index never decrease, and a node votes once per term, even across crashes.
  'durable-before-told', // Votes, terms and acknowledgements are durable before they are sent.
  'linearizable-read', // A read sees everything that any node knew to be committed when the read was requested.
  'configuration-safety', // The configuration after an entry is the same on every node, and matches a model.
  'configuration-in-force', // A leader uses the configuration that it has applied.
  'one-change-at-a-time', // A leader appends no configuration change while another is unapplied.
  'refused', // No replica fails, or refuses a message from a correct node.
  'liveness', // Once all faults have ended, a leader is elected and commits.
] as const;
export type Invariant = (typeof INVARIANTS)[number];

export class Violation extends Error {
  override readonly name = 'Violation';
  readonly invariant: Invariant;

  constructor(invariant: Invariant, message: string) {
    super(message);
    this.invariant = invariant;
  }
}
