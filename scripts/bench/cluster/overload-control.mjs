/**
 * The worker thread that loads the control cluster of overload.mjs. It receives a time in seconds, and responds with
 * the rate of puts.
 */

import { parentPort, workerData } from 'node:worker_threads';
import { connectWriters } from './overload-writers.mjs';

const writers = await connectWriters(workerData.addresses, workerData.load);
parentPort.on('message', async (seconds) => {
  parentPort.postMessage(await writers.closedLoop(seconds));
});
parentPort.postMessage('ready');
