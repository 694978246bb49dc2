/** What Node loads for `import 'nokv/level'` and for `require('nokv/level')`: written like index.cjs. */
0 &&
  (module.exports = {
    ClassicLevel,
    ClusterLevel,
    Level,
  });

try {
  const library = require('../dist/node/level/index.js');
  module.exports = library;
} catch (error) {
  throw require('./missing.cjs')(error);
}
