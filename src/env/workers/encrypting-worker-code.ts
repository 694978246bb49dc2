/**
 * Provides the code of the threads that run the jobs of encrypted databases. The build for Node replaces this module
 * with the whole text, and leaves the ciphers out of worker-code.ts, which every open loads. Elsewhere one text serves
 * both kinds of database.
 */

import { workerCode } from './worker-code.js';

/** @throws the errors of `workerCode` */
export function encryptingWorkerCode(): string {
  return workerCode();
}
