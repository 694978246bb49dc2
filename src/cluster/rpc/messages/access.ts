/**
 * The call with which an administrator reads and delivers the users and roles, and its result. admin-codec.ts encodes
 * them.
 */

/** Asks one node for its copy of the access catalog (auth/catalog-codec.ts). */
export interface AccessCall {
  readonly kind: 'access';
  /** A catalog that has been committed. If it is newer than the node's copy, the node first adopts it, durably. */
  readonly offer: Uint8Array | undefined;
}

export interface AccessResult {
  readonly kind: 'access';
  /** Empty if the node has none. */
  readonly catalog: Uint8Array;
}
