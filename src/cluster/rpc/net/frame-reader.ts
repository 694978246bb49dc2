/** The reader of the frames that nodes and clients exchange. */

import { FrameReader as AnyFrameReader } from '../../../base/bytes/frame-reader.js';
import { MESSAGE_HEADER_BYTES, protocolViolation } from '../format.js';

export class FrameReader extends AnyFrameReader {
  constructor(bytesMax: number) {
    super(MESSAGE_HEADER_BYTES, bytesMax, protocolViolation);
  }
}
