/**
 * A planted bug. Preloaded into every thread of a node, this module skips the syncs of the Raft log and of the
 * write-ahead log. It does so only once the file that SKIP_LOG_SYNCS_FILE names exists. A node that had lost even its
 * initialization would refuse to start, and such a run would not show that the workloads notice lost writes.
 */
const fs = process.getBuiltinModule('node:fs');
const { syncBuiltinESMExports } = process.getBuiltinModule('node:module');

const { fdatasync, fdatasyncSync } = fs;

const isSkipped = (descriptor) =>
  /\.(rlog|wal)$/.test(fs.readlinkSync(`/proc/self/fd/${descriptor}`)) &&
  fs.existsSync(process.env.SKIP_LOG_SYNCS_FILE);

fs.fdatasync = (descriptor, done) => {
  if (isSkipped(descriptor)) setImmediate(done, null);
  else fdatasync(descriptor, done);
};

fs.fdatasyncSync = (descriptor) => {
  if (!isSkipped(descriptor)) fdatasyncSync(descriptor);
};

require('./preload-in-threads.cjs')(__filename);
syncBuiltinESMExports();
