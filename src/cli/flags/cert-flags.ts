/** Flags shared by the `cert` commands. */

import { integer, string } from '@oclif/core/flags';
import { toggle } from './flag-builders.js';

const DAYS_MAX = 36_500;

export const certDirFlag = string({
  description: 'directory of the CA, which also receives the new files',
  env: 'NOKV_CERT_DIR',
  helpValue: 'DIR',
  default: './certs',
});

export const daysFlag = (env: string, days: number) =>
  integer({ description: 'days until it expires', env, default: days, min: 1, max: DAYS_MAX });

/** The flags of the commands that sign a certificate with the CA. */
export const signingFlags = {
  dir: certDirFlag,
  days: daysFlag('NOKV_CERT_DAYS', 365),
  overwrite: toggle({
    description: 'replace the certificate and the key if they exist',
    env: 'NOKV_CERT_OVERWRITE',
  }),
};
