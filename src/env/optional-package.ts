/**
 * Loads optional packages. They are resolved relative to this module and to the main program, because a bundler may
 * inline this module and report the path where it was built.
 */

let inheritedPlaces: readonly (string | undefined)[] | undefined;

/** Returns the files from which packages are resolved. */
export function packagePlaces(): readonly (string | undefined)[] {
  return inheritedPlaces ?? [import.meta.url, process.argv[1]];
}

/** A worker thread runs from text and has no file, so it takes the places of the thread that started it. */
export function inheritPackagePlaces(places: readonly (string | undefined)[]): void {
  inheritedPlaces = places;
}

/**
 * The exports of the package; undefined when it is not installed or does not load, as without a build for this machine.
 */
export function loadOptional(name: string): unknown {
  return atFirstPlace((load) => load(name) as unknown);
}

/** The path of a package's file; undefined when the package is not installed or does not export that name. */
export function resolveOptional(name: string): string | undefined {
  return atFirstPlace((load) => load.resolve(name));
}

/** Calls `use` with the `require` function of each place, and returns the first result. */
function atFirstPlace<T>(use: (load: NodeJS.Require) => T): T | undefined {
  // A static import would make webpack warn in every application.
  const { createRequire } = process.getBuiltinModule('node:module');
  for (const place of packagePlaces()) {
    try {
      if (place) return use(createRequire(place));
    } catch {
      // Try the next location.
    }
  }
  return undefined;
}
