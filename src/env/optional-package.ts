/**
 * Loads optional packages. They are resolved relative to this module and to the main program, because a bundler may inline this
 * module and report the path where it was built.
 */

/** The exports of the package; undefined when it is not installed or does not load, as without a build for this machine. */
export function loadOptional(name: string): unknown {
  // A static import would make webpack warn in every application.
  const { createRequire } = process.getBuiltinModule('node:module');
  for (const place of [import.meta.url, process.argv[1]]) {
    try {
      if (place) return createRequire(place)(name) as unknown;
    } catch {
      // Try the next location.
    }
  }
  return undefined;
}
