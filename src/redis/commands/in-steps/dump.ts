/** The stepwise form of DUMP. A bulk string begins with its length, so the payload is first built in memory. */

import { arg } from '../../arguments/data-arguments.js';
import type { StepwiseRead } from '../../large-reads/large-read.js';
import { Crc64 } from '../../rdb/crc64.js';
import { writeVersion } from '../../rdb/payload.js';
import { beginValue } from '../../rdb/write-value.js';
import { DumpOutput, valueToDump } from '../dump.js';

/** Computing the checksum of this many bytes counts as one element of a step. */
const CHECKSUM_BYTES = 256;

export const dump: StepwiseRead = async (steps, args) => {
  const begun = await steps.run(() => {
    const value = valueToDump(steps.keyspace, arg(args, 1));
    const output = new DumpOutput();
    return value && { output, writer: beginValue(output, value) };
  });
  if (begun === undefined) return steps.answer(null);
  const { output, writer } = begun;
  await steps.each(writer.count, writer.write);
  await steps.run(() => writer.end?.());
  writeVersion(output);
  const [checksum, bytes] = [new Crc64(), output.written];
  await steps.each(Math.ceil(bytes.length / CHECKSUM_BYTES), (from, to) => {
    checksum.update(bytes.subarray(from * CHECKSUM_BYTES, to * CHECKSUM_BYTES));
  });
  output.raw(checksum.digest());
  return steps.answer(output.written);
};
