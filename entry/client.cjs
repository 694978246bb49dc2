/** What Node loads for `import 'nokv/client'` and for `require('nokv/client')`: written like index.cjs. */
0 &&
  (module.exports = {
    BusyError,
    ClosedError,
    ConflictError,
    DuplicateError,
    IoError,
    NokvError,
    ReadOnlyError,
    SchemaError,
    TimeoutError,
    TransactionDoneError,
    TransactionTooLargeError,
    connect,
    connectWithEnv,
    endOf,
    hasCode,
    isNull,
    range,
    rowType,
  });

try {
  const library = require('../dist/node/client/index.js');
  module.exports = library;
} catch (error) {
  throw require('./missing.cjs')(error);
}
