/**
 * The audit log: failed logins, denied requests and administrative actions, as log lines whose events begin with
 * "audit:". No line holds a password, a secret, a key or a value.
 *
 * Any caller can cause failures and denials, so these lines are limited, and a summary counts the omitted ones.
 * Administrative actions are never omitted.
 */

import type { Clock, Log, LogFields } from '../env.js';
import { hostOf } from './login-throttle.js';

const WINDOW_MS = 60_000;
/** The limits on the lines of one event in a window: in total, and for one user on one host. */
const LINES_MAX = 1_000;
const CALLER_LINES_MAX = 20;

/** The caller, as the log shows it. */
export interface Actor {
  readonly user: string;
  readonly address: string;
}

interface Window {
  readonly linesByCaller: Map<string, number>;
  lines: number;
  omitted: number;
}

export class AuditLog {
  readonly #log: Log;
  readonly #clock: Pick<Clock, 'setTimer'>;
  /** The running windows, by event. */
  readonly #windows = new Map<string, Window>();

  constructor(log: Log, clock: Pick<Clock, 'setTimer'>) {
    this.#log = log;
    this.#clock = clock;
  }

  loginFailed(actor: Actor, method: 'secret' | 'password' | 'certificate'): void {
    this.#writeLimited('audit: login failed', actor, { method });
  }

  /** `action` names a call, a route or a command, and `needs` the permission that is missing. */
  denied(actor: Actor, action: string, needs: string): void {
    this.#writeLimited('audit: denied', actor, { action, needs });
  }

  /** Records a permitted administrative request, before it is executed. */
  administered({ user, address }: Actor, action: string, fields: LogFields = {}): void {
    this.#log.write('info', 'audit: admin request', { ...fields, user, address, action });
  }

  /** Records that this process has begun to enforce another revision of the users and roles. */
  catalogChanged(revision: number, change: string): void {
    this.#log.write('info', 'audit: users changed', { revision, change });
  }

  /** Records whose connection was closed. The request with the same `connection` names the administrator. */
  connectionClosed({ user, address }: Actor, connection: string, program: string): void {
    this.#log.write('info', 'audit: connection closed', { connection, user, address, program });
  }

  secretsChanged(validSecrets: number): void {
    this.#log.write('info', 'audit: secrets changed', { valid_secrets: validSecrets });
  }

  #writeLimited(event: string, { user, address }: Actor, fields: LogFields): void {
    const window = this.#windows.get(event) ?? this.#beginWindow(event);
    const caller = `${hostOf(address)} ${user}`;
    const lines = window.linesByCaller.get(caller) ?? 0;
    if (window.lines >= LINES_MAX || lines >= CALLER_LINES_MAX) {
      window.omitted++;
      return;
    }
    window.lines++;
    window.linesByCaller.set(caller, lines + 1);
    this.#log.write('warn', event, { user, address, ...fields });
  }

  #beginWindow(event: string): Window {
    const window: Window = { linesByCaller: new Map(), lines: 0, omitted: 0 };
    this.#windows.set(event, window);
    this.#clock.setTimer(WINDOW_MS, () => {
      this.#windows.delete(event);
      if (window.omitted === 0) return;
      this.#log.write('warn', 'audit: lines omitted', { of: event, lines: window.omitted });
    });
    return window;
  }
}
