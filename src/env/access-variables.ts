/** The environment variables that decide which clients a `nokv serve` admits if it is started from the same shell. */

const CREDENTIAL_VARIABLES = ['NOKV_SECRET', 'NOKV_SECRET_FILE', 'NOKV_TLS_CERT'];
/** The values that oclif takes as true for a flag without a value. */
const TRUE = /^(1|true|y|yes)$/i;

export const hasAccessVariable = (): boolean =>
  CREDENTIAL_VARIABLES.some((name) => (process.env[name] ?? '') !== '') ||
  TRUE.test(process.env['NOKV_LET_EVERYBODY_IN'] ?? '');
