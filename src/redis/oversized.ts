/**
 * Thrown by a command closure that is too large or too slow for the gateway's thread. As with any exception, its writes
 * are discarded. The cluster backend then runs it in a worker thread, or divides it if it is a read group
 * (session/read-groups.ts).
 */
export const OVERSIZED = new Error('the command has to run in a worker thread');
