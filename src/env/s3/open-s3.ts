/** Implements `Env.openS3`. The AWS SDK is loaded by the first call whose settings are valid. */

import type { ObjectStore, S3Options } from '../../base/object-store.js';
import { noteS3Key } from '../shared-secret.js';
import type { S3Env } from './s3-connection.js';
import { s3SettingsOf } from './s3-settings.js';

export async function openS3(env: S3Env, url: string, options: S3Options): Promise<ObjectStore> {
  const settings = s3SettingsOf(url, options, process.env);
  noteS3Key();
  const { S3Store } = await import('./s3-store.js');
  return new S3Store(env, settings);
}
