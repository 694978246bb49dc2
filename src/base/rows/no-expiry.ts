/** The expiry time of a row without a TTL, in stored entries and in the options of a write. */

/** The `expiresAt` of an entry that never expires. */
export const NO_EXPIRY = 0;
