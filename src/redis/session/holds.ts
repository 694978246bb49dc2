/** The reasons why a session stops taking commands. They are bit flags, and several can be set at once. */

/** An asynchronous command is running, and later commands must wait for it. */
export const HOLD_BARRIER = 1;
/** Too many replies wait for the store. */
export const HOLD_QUEUE = 2;
/** The client does not read, and there is no more memory for what it does not read. */
export const HOLD_OUTPUT = 4;
/** The connection is closing, and no more commands are executed. */
export const HOLD_END = 8;
/** CLIENT PAUSE has postponed the next command. */
export const HOLD_PAUSE = 16;
/** A blocking command has no reply yet. */
export const HOLD_BLOCKED = 32;
/** The next command waits for a fetch: of its rows from a slow disk, or of what another gateway has shared. */
export const HOLD_DISK = 64;
/** The next command writes, and waits until eviction has caught up, or until the engine no longer stalls writes. */
export const HOLD_ROOM = 128;
