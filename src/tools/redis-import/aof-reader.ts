/**
 * Parses the commands of an append-only file that comes in chunks. Unlike the gateway's reader, it accepts only what
 * Redis writes, so that corruption is not mistaken for a command.
 *
 *   *<count>\r\n ($<length>\r\n<bytes>\r\n){count}     or an annotation:     #<text>\r\n
 */

import { KIB } from '../../base/limits.js';
import { STRING_BYTES_MAX } from '../../redis/arguments/data-arguments.js';
import { check } from '../../redis/rdb/format.js';

const LINE_BYTES_MAX = 64 * KIB;
const LINE_END = '\r\n';
const NOT_A_COMMAND = 'it has something other than a command';

export class AofReader {
  /** The position in the file up to which it has been parsed. */
  offset: number;
  #bytes = Buffer.alloc(0);
  #at = 0;
  /** Chunks are joined only when the next argument is complete, so that a long one is copied once. */
  #waiting: Uint8Array[] = [];
  #lackingBytes = 0;
  #args: Buffer[] = [];
  #lackingArgs = 0;

  constructor(offset: number) {
    this.offset = offset;
  }

  /** True if the input so far ends inside a command. */
  get isInCommand(): boolean {
    return this.#lackingArgs > 0 || this.#at < this.#bytes.length;
  }

  /** Returns the commands that this chunk completes. Their arguments stay valid. @throws RdbError */
  read(chunk: Uint8Array): Buffer[][] {
    this.#waiting.push(chunk);
    if ((this.#lackingBytes -= chunk.length) > 0) return [];
    this.#bytes = Buffer.concat([this.#bytes.subarray(this.#at), ...this.#waiting.splice(0)]);
    this.#at = 0;
    const commands: Buffer[][] = [];
    while (this.#readElement()) {
      if (this.#lackingArgs === 0 && this.#args.length > 0) commands.push(this.#args.splice(0));
    }
    return commands;
  }

  /** Reads a count, an argument or an annotation. Returns false if it is not complete yet. */
  #readElement(): boolean {
    const [bytes, start] = [this.#bytes, this.#at];
    if (start === bytes.length) return false;
    const marker = String.fromCharCode(bytes[start] as number);
    check((this.#lackingArgs > 0 ? '$' : '*#').includes(marker), NOT_A_COMMAND);
    const lineEnd = bytes.indexOf(0x0a, start) + 1;
    check((lineEnd || bytes.length) - start <= LINE_BYTES_MAX, NOT_A_COMMAND);
    if (lineEnd === 0) return false;
    let end = lineEnd;
    if (marker !== '#') {
      const line = bytes.toString('latin1', start + 1, lineEnd);
      check(/^\d{1,10}\r\n$/.test(line), NOT_A_COMMAND);
      const number = Number(line);
      if (marker === '*') {
        check(number > 0, NOT_A_COMMAND);
        this.#lackingArgs = number;
      } else {
        check(number <= STRING_BYTES_MAX, 'an argument is longer than 512 MiB');
        end += number + LINE_END.length;
        if ((this.#lackingBytes = end - bytes.length) > 0) return false;
        check(bytes[end - 2] === 0x0d && bytes[end - 1] === 0x0a, NOT_A_COMMAND);
        this.#args.push(bytes.subarray(lineEnd, lineEnd + number));
        this.#lackingArgs--;
      }
    }
    this.#at = end;
    this.offset += end - start;
    return true;
  }
}
