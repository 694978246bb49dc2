/**
 * The accepted differences from the previous release. Each one breaks something that the user documentation of that
 * release shows, so users must gain from it. The list is emptied after each release.
 */

import type { Accepted } from './differences.js';

export const ACCEPTED: readonly Accepted[] = [];
