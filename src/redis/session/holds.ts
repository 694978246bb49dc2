/** Why a session takes no commands: bits that may be on together. */

/** A command with a promise that later ones must wait for. */
export const HOLD_BARRIER = 1;
/** Too many replies wait for the store. */
export const HOLD_QUEUE = 2;
/** The client does not read, and there is no more memory for what it does not read. */
export const HOLD_OUTPUT = 4;
/** Nothing more is executed. */
export const HOLD_END = 8;
/** Commands like the postponed one wait: CLIENT PAUSE. */
export const HOLD_PAUSE = 16;
/** A blocking command has no reply yet. */
export const HOLD_BLOCKED = 32;
