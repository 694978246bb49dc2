/** Lets code run when this thread exits. All callers share one listener, because Node warns of more than ten. */
const hooks = new Set<() => void>();

function runAll(): void {
  for (const hook of hooks) hook();
}

/**
 * Calls `hook` before the exit handlers that the application has now, which may throw. Returns a function that cancels
 * the call.
 */
export function onThreadExit(hook: () => void): () => void {
  if (hooks.add(hook).size === 1) process.prependListener('exit', runAll);
  return () => {
    if (hooks.delete(hook) && hooks.size === 0) process.off('exit', runAll);
  };
}
