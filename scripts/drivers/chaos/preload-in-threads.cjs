/**
 * The threads of nokv skip the preloads of NODE_OPTIONS. A preload that injects faults calls this function to run in
 * them anyway.
 */
const threads = process.getBuiltinModule('node:worker_threads');

module.exports = function preloadInThreads(file) {
  threads.Worker = class extends threads.Worker {
    constructor(code, options = {}) {
      super(code, { ...options, execArgv: [...(options.execArgv ?? []), '--require', file] });
    }
  };
};
