/** The file behind `--audit-log`. It is opened for each line, so a log rotation needs no signal. */

import { appendFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Log } from '../base/env.js';
import { logLine } from '../base/text/log-line.js';
import { toIoError } from './system-error.js';

const OWNER_ONLY = { mode: 0o600 };

/**
 * Creates the file if it is absent. A line that cannot be appended goes to `fallback` instead, so that a full disk
 * neither stops the node nor hides the event. @throws IoError if the file is not writable now
 */
export function openAuditFile(path: string, fallback: Log): Log {
  const file = resolve(path);
  try {
    appendFileSync(file, '', OWNER_ONLY);
  } catch (error) {
    throw toIoError('open', path, error);
  }
  return {
    write: (level, event, fields) => {
      try {
        appendFileSync(file, logLine(new Date().toISOString(), level, event, fields), OWNER_ONLY);
      } catch (error) {
        fallback.write('error', event, { ...fields, audit_log_error: String(error) });
      }
    },
  };
}
