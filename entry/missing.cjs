/** Why the built code does not load, and what to do about it: for the library and for the command line. */
const { existsSync } = require('node:fs');
const { join } = require('node:path');

/**
 * What to tell in the place of `error`, which came from loading a file below dist/; the same error when it says it all.
 * The built code refuses an older Node itself (scripts/lib/node-version.mjs), so this file must run there too.
 */
module.exports = function explain(error) {
  if (existsSync(join(__dirname, '..', 'dist'))) return error;
  if (existsSync(join(__dirname, '..', 'scripts', 'build.mjs'))) {
    return because('it is not built yet; run "npm run build"');
  }
  return because(
    'it was installed from git without its build, which --ignore-scripts leaves out. ' +
      'Run "npm uninstall nokv", then install it again with --ignore-scripts=false, or from a tarball made by "npm pack"',
  );
};

function because(reason) {
  return new Error(`Cannot load nokv: ${reason}`);
}
