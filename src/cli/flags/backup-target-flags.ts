/**
 * The flags that say how to reach an `s3://` backup target. The environment reads the standard `AWS_*` variables where
 * they are absent.
 */

import { string } from '@oclif/core/flags';
import type { S3Options } from '../../base/object-store.js';
import { inGroup } from './flag-builders.js';

export const backupTargetFlags = inGroup('S3', {
  's3-endpoint': string({
    description: 'URL of an S3-compatible server (default: AWS_ENDPOINT_URL, or else Amazon S3)',
    env: 'NOKV_S3_ENDPOINT',
    helpValue: 'URL',
  }),
  's3-region': string({
    description: 'region of the bucket (default: AWS_REGION, or else us-east-1)',
    env: 'NOKV_S3_REGION',
    helpValue: 'NAME',
  }),
  's3-addressing-style': string({
    description: 'whether requests name the bucket in the path or in the host name (default: path with an endpoint)',
    env: 'NOKV_S3_ADDRESSING_STYLE',
    options: ['path', 'virtual'],
  }),
  's3-sse': string({
    description:
      'request this server-side encryption in every upload: AES256, aws:kms or aws:kms:dsse (default: that of the bucket)',
    env: 'NOKV_S3_SSE',
    helpValue: 'KIND',
  }),
  's3-sse-kms-key-id': string({
    description: 'id or ARN of the KMS key for --s3-sse aws:kms (default: the key aws/s3)',
    env: 'NOKV_S3_SSE_KMS_KEY_ID',
    helpValue: 'KEY',
  }),
  's3-access-key-id': string({
    description: 'access key id (default: AWS_ACCESS_KEY_ID)',
    env: 'NOKV_S3_ACCESS_KEY_ID',
    helpValue: 'ID',
  }),
  's3-secret-access-key': string({
    description: 'secret access key; other users can see a flag, so prefer a variable (default: AWS_SECRET_ACCESS_KEY)',
    env: 'NOKV_S3_SECRET_ACCESS_KEY',
    helpValue: 'TEXT',
  }),
  's3-credential-process': string({
    description:
      'program that prints credentials in the format of the AWS setting credential_process; runs again before they expire',
    env: 'NOKV_S3_CREDENTIAL_PROCESS',
    helpValue: 'COMMAND',
  }),
});

/** Returns the options for `openTarget` and for the backup functions of the API. */
export function targetOptionsOf(flags: {
  readonly [Name in keyof typeof backupTargetFlags]?: string | undefined;
}): { readonly s3: S3Options } {
  return {
    s3: {
      endpoint: flags['s3-endpoint'],
      region: flags['s3-region'],
      // Opening the target checks these values.
      addressingStyle: flags['s3-addressing-style'] as S3Options['addressingStyle'],
      sse: flags['s3-sse'] as S3Options['sse'],
      sseKmsKeyId: flags['s3-sse-kms-key-id'],
      accessKeyId: flags['s3-access-key-id'],
      secretAccessKey: flags['s3-secret-access-key'],
      credentialProcess: flags['s3-credential-process'],
    },
  };
}

/** `--to` of the commands that write backups. */
export const destinationFlag = string({
  description: 'directory or s3://bucket/prefix that holds the backups; created if missing',
  env: 'NOKV_BACKUPS',
  helpValue: 'TARGET',
  required: true,
});
