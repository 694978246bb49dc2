/**
 * Makes NoKV take its code paths for macOS, on Linux. Preload it with NODE_OPTIONS="--require FILE", so that it also
 * reaches threads and child processes. The kernel and the file system remain those of Linux.
 */
const childProcess = require('node:child_process');
const fs = require('node:fs');
const Module = require('node:module');
const threads = require('node:worker_threads');

const CALLS_WITH_PATH = ['access', 'exists', 'lstat', 'open', 'readdir', 'readFile', 'readlink', 'realpath', 'stat'];
const ONLY_ON_LINUX = /^\/(proc|sys|dev\/full|dev\/shm)(\/|$)/;

/** Passes the arguments of a function through `change`. A proxy keeps properties such as `realpathSync.native`. */
function changeArguments(owner, name, change) {
  if (owner[name] === undefined) return;
  owner[name] = new Proxy(owner[name], {
    apply: (call, self, args) => Reflect.apply(call, self, change(...args)),
  });
}

const hidePath = (path, ...rest) => [
  typeof path === 'string' && ONLY_ON_LINUX.test(path) ? `/nonexistent${path}` : path,
  ...rest,
];
for (const name of CALLS_WITH_PATH) {
  changeArguments(fs, name, hidePath);
  changeArguments(fs, `${name}Sync`, hidePath);
  changeArguments(fs.promises, name, hidePath);
}

// The boot id of Linux stands in for the sysctl of macOS.
changeArguments(childProcess, 'execFileSync', (file, args, ...rest) =>
  file === '/usr/sbin/sysctl' && args.includes('kern.bootsessionuuid')
    ? ['/bin/cat', ['/proc/sys/kernel/random/boot_id'], ...rest]
    : [file, args, ...rest],
);

// The Linux builds of native packages, such as the add-on for locks, stand in for those of macOS.
changeArguments(Module, '_resolveFilename', (name, ...rest) => [
  name.replace(`darwin-${process.arch}`, `linux-${process.arch}`),
  ...rest,
]);

// NoKV removes the preloads in NODE_OPTIONS from its own threads, such as that of the owner.
threads.Worker = class extends threads.Worker {
  constructor(code, options = {}) {
    const execArgv = options.execArgv && [...options.execArgv, '--require', __filename];
    super(code, { ...options, execArgv });
  }
};

Module.syncBuiltinESMExports();
Object.defineProperty(process, 'platform', { value: 'darwin' });
