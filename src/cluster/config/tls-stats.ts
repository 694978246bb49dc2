/**
 * The object `tls` of the stats (docs/reference/stats.md): when the certificates in use expire, and whether the last
 * reload failed.
 */

import { certificateTime, type TlsTexts, validitiesOf } from '../../env/x509/inspect.js';

/** The field that a reload adds to the texts in use. */
export interface ReloadedTls {
  /** Why the last reload was refused. Empty or absent if it was not. */
  reloadError?: string;
}

export interface CertificateStats {
  /** The use of the certificate, such as `node`, or `node-ca` for its CA. */
  readonly role: string;
  readonly subject: string;
  /** This and the next two fields are milliseconds since 1970. */
  readonly valid_from_ms: number;
  readonly renew_ms: number;
  readonly expires_ms: number;
}

export interface TlsStats {
  readonly certificates: readonly CertificateStats[];
  /** Describes the certificates that are due for renewal, or is empty. */
  readonly expiring: string;
  /** Describes the certificates that have expired or are not valid yet, or is empty. */
  readonly expired: string;
  readonly reload_error: string;
  readonly is_reload_failed: boolean;
}

/**
 * A certificate is due for renewal in the last quarter of its life, but at most this long. Short-lived ones would be
 * due all the time.
 */
const RENEWAL_MS_MAX = 30 * 86_400_000;

/** `byRole` has the texts that the process uses. Returns undefined if it uses none. */
export function tlsStats(
  byRole: Readonly<Record<string, (TlsTexts & ReloadedTls) | undefined>>,
  nowMs: number,
): TlsStats | undefined {
  const used = Object.entries(byRole).flatMap(([role, texts]) => (texts ? [{ role, texts }] : []));
  if (used.length === 0) return undefined;
  const certificates = used.flatMap(({ role, texts }) => certificatesOf(role, texts));
  const listed = (describe: (one: CertificateStats) => string): string =>
    certificates
      .filter((one) => describe(one) !== '')
      .map((one) => `the ${kindOf(one)} "${one.subject}" ${describe(one)}`)
      .join(', and ');
  const reloadError = used.flatMap(({ texts }) => texts.reloadError || []).join('; ');
  return {
    certificates,
    expiring: listed(({ renew_ms: renewMs, expires_ms: toMs }) =>
      nowMs >= renewMs && nowMs <= toMs ? `expires at ${certificateTime(toMs)}` : '',
    ),
    expired: listed(({ valid_from_ms: fromMs, expires_ms: toMs }) => {
      if (nowMs > toMs) return `expired at ${certificateTime(toMs)}`;
      return nowMs < fromMs ? `is not valid before ${certificateTime(fromMs)}` : '';
    }),
    reload_error: reloadError,
    is_reload_failed: reloadError !== '',
  };
}

const kindOf = ({ role }: CertificateStats): string => (role.endsWith('-ca') ? 'CA' : 'certificate');

function certificatesOf(role: string, texts: TlsTexts): CertificateStats[] {
  const { own, ca } = validitiesOf(texts);
  return [[role, own] as const, [`${role}-ca`, ca] as const].flatMap(([name, validity]) => {
    if (validity === undefined) return [];
    const { subject, fromMs, toMs } = validity;
    const renewMs = toMs - Math.min(RENEWAL_MS_MAX, Math.round((toMs - fromMs) / 4));
    return [{ role: name, subject, valid_from_ms: fromMs, renew_ms: renewMs, expires_ms: toMs }];
  });
}
