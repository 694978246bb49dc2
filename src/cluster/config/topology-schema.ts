/**
 * Checks the type of every field of a topology file. An error names the path of the field, and suggests the closest
 * known name for an unknown one. The build loads this file, and with it Valibot, only when a topology is read.
 */

import * as v from 'valibot';
import { isJsonObject } from '../../base/files/json-file.js';
import { REGION_BYTES_MIN } from '../../base/limits.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { closestName } from '../../base/text/closest-name.js';
import { isAddress } from '../rpc/address.js';
import { translateGoValues, type WrittenTopology } from './topology-go.js';
import { InvalidField, pathText } from './topology-text.js';

const text = v.string('it must be a string');
const count = v.custom<number>(
  (value) => Number.isSafeInteger(value) && (value as number) >= 0,
  ({ input }) => `it must be a non-negative integer${typeof input === 'string' ? ', without quotes' : ''}`,
);
const textLike = (isValid: (given: string) => boolean, example: string): v.GenericSchema =>
  v.pipe(
    text,
    v.check(isValid, ({ input }) => `"${input}" is not ${example}`),
  );
const address = textLike(isAddress, 'an address like 127.0.0.1:20170');
const addresses = textLike((given) => given.split(',').every(isAddress), 'an address like 127.0.0.1:20170');
const template = v.pipe(text, v.includes('{id}', 'it must contain {id}'));
const list = (item: v.GenericSchema): v.GenericSchema => v.array(item, 'it must be a list');

const PLACE = {
  listen_addr: address,
  docker_addr: address,
  docker_listen_addr: address,
  work_dir: text,
  docker_work_dir: text,
};
const STORE = object(
  { store_id: count, addr: address },
  { host: text, ...PLACE, metrics_addr: address, redis_addr: address },
);
const PEER = object({ store_id: count }, { peer_id: count });
const EPOCH = object({}, { version: count, conf_version: count });
const REGION = object(
  { id: count, peers: list(PEER) },
  { start_key: text, end_key: text, epoch: EPOCH, leader_store_id: count },
);
const PD_MEMBER = object({ id: count, addr: address }, { ...PLACE, http_addr: address });
const TOPOLOGY = object(
  { stores: list(STORE) },
  {
    cluster_id: text,
    max_retries: count,
    region_size: textLike(isRegionSize, 'a size of at least 1MiB, such as 96MiB'),
    pd: object({}, { addr: address, ...PLACE, http_addr: address, members: list(PD_MEMBER) }),
    coordinator: object({ addr: addresses }, { docker_addr: addresses, work_dir: text, docker_work_dir: text }),
    tso: v.unknown(),
    meta_root: v.unknown(),
    fsmeta_region_bootstrap: v.unknown(),
    store_work_dir_template: template,
    store_docker_work_dir_template: template,
    regions: list(REGION),
  },
);

/** Returns `value` itself, because Valibot's copy has its fields in another order. @throws InvalidField */
export function checkTypes(value: unknown): WrittenTopology {
  const [issue] = v.safeParse(TOPOLOGY, value, { abortEarly: true }).issues ?? [];
  if (issue === undefined) return value as WrittenTopology;
  const path = issue.path?.map(({ key }) => key as string | number) ?? [];
  // A missing field has no position in the file, so the error names its parent.
  throw new InvalidField(pathText(issue.type === 'object' ? path.slice(0, -1) : path), issue.message);
}

/** Checks the names first, because a misspelled name would otherwise be reported as a missing field. */
function object(required: v.ObjectEntries, optional: v.ObjectEntries): v.GenericSchema {
  const entries = { ...required, ...v.partial(v.object(optional)).entries };
  const names = Object.keys(entries);
  return v.pipe(
    // Valibot's object schemas also accept a list.
    v.custom<Record<string, unknown>>(isJsonObject, 'it must be an object'),
    v.transform((fields) => translateGoValues(fields, names)),
    v.strictObject(v.entriesFromList(names, v.optional(v.unknown())), ({ input }) => {
      const near = closestName(input as string, names);
      return `there is no such field${near === undefined ? '' : `; did you mean "${near}"`}`;
    }),
    v.object(entries, ({ expected }) => `${expected} is missing`),
  );
}

function isRegionSize(size: string): boolean {
  try {
    return parseBytes(size) >= REGION_BYTES_MIN;
  } catch {
    return false;
  }
}
