/** The text output of the `cert` commands. */

import { shellWord } from '../../base/text/shell-word.js';
import { formatTime } from '../../base/text/time-text.js';
import type { WrittenCertificate } from '../../cluster/config/certificates.js';

export function certificateLines(written: WrittenCertificate): string[] {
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
