/** Streams for the commands on keys of any type. */
import type { CollectionKind } from '../collection-kind.js';
import { sampledSize } from '../sampled-size.js';
import { fieldsBytes } from './entry-fields.js';
import { Stream } from './stream.js';

const SAMPLE_COUNT = 5;
/** The approximate overhead of an entry: its row key and its cell in the index. */
const ROW_OVERHEAD_BYTES = 40;

export const STREAM_KIND: CollectionKind = {
  encoding: () => 'stream',
  bytes(collection) {
    const stream = new Stream(collection);
    const sizes = stream.slice(0, SAMPLE_COUNT).map(({ fields }) => fieldsBytes(fields));
    const sum = sizes.reduce((total, bytes) => total + bytes, 0);
    const entries = sampledSize(sum, Math.max(0, ...sizes), sizes.length, stream.length);
    const overhead = ROW_OVERHEAD_BYTES * (stream.length + stream.groups.size);
    return collection.body.length + overhead + entries;
  },
  copy(from, to) {
    const source = new Stream(from);
    const copy = new Stream(to);
    copy.copyEntries(source);
    for (const group of source.groups.all()) copy.groups.restore(group.toData());
    copy.save();
  },
};
