/** Bootstraps an empty workdir on the real machine as a PD member without serving it, for `nokv config catalog`. */

import { createNodeEnv } from '../../env/node-env.js';
import { bootstrapPdMember } from './member.js';
import type { PdConfig } from './pd-config.js';

/** Idempotent. @throws as `bootstrapPdMember` */
export function bootstrapPd(member: number, place: PdConfig): Promise<void> {
  return bootstrapPdMember(createNodeEnv(), { ...place, member });
}
