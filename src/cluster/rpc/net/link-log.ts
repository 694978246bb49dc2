/** Logs the state of a connection that a node keeps open to another node. */

import type { Env, Log, LogFields } from '../../../base/env.js';
import { ThrottledLog } from '../../../base/throttled-log.js';

/** The limit on failures per minute, for a connection that keeps opening and breaking. */
const FAILURES_MAX = 10;

export class LinkLog {
  readonly #log: Log;
  readonly #failures: ThrottledLog;
  readonly #target: string;
  readonly #fields: LogFields;
  /** The failure that was logged last, or '' if the log shows the connection as open. */
  #logged = '';

  /** `target` completes "connected to". `fields` identify the other node. */
  constructor({ log, clock }: Pick<Env, 'log' | 'clock'>, target: string, fields: LogFields) {
    this.#log = log;
    this.#failures = new ThrottledLog(log, clock, FAILURES_MAX);
    this.#target = target;
    this.#fields = fields;
  }

  /** A reason that persists is logged once. Reasons that alternate are logged once a minute each. */
  failed(reason: string): void {
    if (reason === this.#logged) return;
    const event = `no connection to ${this.#target}`;
    if (this.#failures.write(reason, 'warn', event, { ...this.#fields, reason })) this.#logged = reason;
  }

  connected(): void {
    if (this.#logged === '') return;
    this.#logged = '';
    this.#failures.forgetKeys();
    this.#log.write('info', `connected to ${this.#target}`, { ...this.#fields, reason: '' });
  }
}
