/**
 * What Node loads for `import KeyvNokv from 'nokv/keyv'` and for `require('nokv/keyv')`: written like index.cjs, but
 * that the module itself is the class, which is what `import` takes for the default of a CommonJS module.
 */
0 &&
  (module.exports = {
    KeyvNokv,
  });

try {
  const library = require('../dist/node/keyv/index.js');
  module.exports = Object.assign(library.KeyvNokv, library);
} catch (error) {
  throw require('./missing.cjs')(error);
}
