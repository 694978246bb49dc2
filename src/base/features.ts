/**
 * The versions that this build supports, and the version that introduced each feature. Every check of a peer's version
 * uses this table, so code names a feature and never compares a version with a number.
 *
 * `oldest` is the newest version of the previous release, because a rolling upgrade starts there. When `oldest` reaches
 * the version of a feature, delete the feature together with the branches that ask for it. The formats of stored data
 * are not listed here, because their readers stay (record-log/format-version.ts).
 */

export const VERSIONS = {
  /** The protocol among nodes and clients. Each connection agrees on a version in its handshake. */
  wire: {
    oldest: 8,
    newest: 9,
    features: {
      /** A message may end with tagged fields, which a receiver can skip (rpc/messages/trailer.ts). */
      taggedFields: 9,
    },
  },
  /** The cluster version. `nokv cluster upgrade` raises it once every store and PD member supports the new one. */
  cluster: {
    oldest: 4,
    newest: 5,
    features: {
      /** The cluster record has an encryption rule. Records of lower versions are still read, to upgrade them. */
      encryptionRule: 4,
      /** A new defined collection defaults to the encoding `object`, which release 0.10.0 cannot read. */
      objectRows: 5,
      /** A node answers the `clients` call. A command checks the newest version that each node supports. */
      clientList: 5,
      /** A node answers the view `node-keys`. A command checks the newest version that each node supports. */
      keysView: 5,
      /** A store inspects its workdir on request. A caller checks the newest version that the one store supports. */
      inspections: 5,
      /** A store may confirm PD's leader itself, by asking another member of PD, the witness, for its term. */
      timestampWitness: 5,
      /** A get may carry the term of the follower in its sender's process, which saves the leader a ReadIndex. */
      readWitness: 5,
      /** The cluster record may have a steering, and a store may report the handicap EVICTED. */
      steering: 5,
    },
  },
  /** The protocol between the members of a shared database and its owner. */
  member: {
    oldest: 3,
    newest: 4,
    features: {
      /** A member sees a write before its sync. This adds KIND_VISIBLE and `untilSynced`. */
      unsyncedReads: 4,
      /** Members and owners know the encoding `object`, keys and versions. This adds the call `oldestVersion`. */
      objectRows: 4,
    },
  },
} as const;

export type VersionKind = keyof typeof VERSIONS;
export type Feature<Kind extends VersionKind> = keyof (typeof VERSIONS)[Kind]['features'];

/** True if a peer or a cluster of this version has the feature. */
export function hasFeature<Kind extends VersionKind>(kind: Kind, version: number, feature: Feature<Kind>): boolean {
  return version >= (VERSIONS[kind].features as Record<Feature<Kind>, number>)[feature];
}
