/** The text output of the `cert` commands. */
import { shellWord } from '../../base/text/shell-word.js';
import { formatTime } from '../../base/text/time-text.js';

interface ShownCertificate {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly common_name: string;
  readonly hosts: readonly string[];
  readonly expires_ms: number;
  readonly is_limited_by_ca: boolean;
}

export function certificateLines(written: ShownCertificate): string[] {
  const { cert, key, ca, hosts } = written;
  const day = formatTime(written.expires_ms).slice(0, 10);
  const flags = `--tls-ca ${shellWord(ca)} --tls-cert ${shellWord(cert)} --tls-key ${shellWord(key)}`;
  return [
    `wrote    ${cert} and ${key}`,
    `name     ${written.common_name}`,
    ...(hosts.length === 0 ? [] : [`hosts    ${hosts.join(', ')}`]),
    `expires  ${day}${written.is_limited_by_ca ? ', together with its CA' : ''}`,
    ...(cert === ca ? [] : [`use      ${flags}`]),
  ];
}
