/**
 * Node's real timers, captured once. An application's tests may install fake timers on globalThis, which would stall
 * every wait. The wall clock still comes from globalThis, so that such tests can make keys expire.
 */

import * as timers from 'node:timers';

export const { setTimeout, clearTimeout, setImmediate } = timers;
