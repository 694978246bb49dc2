/**
 * Preloaded into every thread of a store, this module makes the disk full or slow without root privileges. The file
 * that BAD_DISK_FILE names holds the current state: "full", "slow" or nothing.
 */
const fs = process.getBuiltinModule('node:fs');
const { syncBuiltinESMExports } = process.getBuiltinModule('node:module');

const SLOW_SYNC_MS = 500;
const POLL_MS = 50;
const { fdatasync, fdatasyncSync, statfsSync, writeSync } = fs;

let state = '';
let readMs = -Infinity;

function currentState() {
  if (performance.now() - readMs > POLL_MS) {
    readMs = performance.now();
    state = fs.readFileSync(process.env.BAD_DISK_FILE, 'utf8');
  }
  return state;
}

fs.statfsSync = (...args) => {
  const found = statfsSync(...args);
  return currentState() === 'full' ? { ...found, bavail: 0, bfree: 0 } : found;
};

// Only the database writes at a position, so sockets and the log are not affected. A write that allocates no block
// succeeds.
fs.writeSync = (descriptor, ...args) => {
  const [, , length, position] = args;
  if (typeof position === 'number' && currentState() === 'full') {
    const { size, blksize } = fs.fstatSync(descriptor);
    if (position + length > Math.ceil(size / blksize) * blksize) {
      const details = { code: 'ENOSPC', errno: -28, syscall: 'write' };
      throw Object.assign(new Error('ENOSPC: no space left on device, write'), details);
    }
  }
  return writeSync(descriptor, ...args);
};

fs.fdatasync = (descriptor, done) => {
  if (currentState() === 'slow') setTimeout(fdatasync, SLOW_SYNC_MS, descriptor, done);
  else fdatasync(descriptor, done);
};

fs.fdatasyncSync = (descriptor) => {
  if (currentState() === 'slow') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SLOW_SYNC_MS);
  fdatasyncSync(descriptor);
};

require('./preload-in-threads.cjs')(__filename);
syncBuiltinESMExports();
