/** The environment variables that decide which clients a `nokv serve` admits if it is started from the same shell. */

const ACCESS_VARIABLES = ['NOKV_SECRET', 'NOKV_SECRET_FILE', 'NOKV_TLS_CERT', 'NOKV_LET_EVERYBODY_IN'];

export const hasAccessVariable = (): boolean => ACCESS_VARIABLES.some((name) => (process.env[name] ?? '') !== '');
