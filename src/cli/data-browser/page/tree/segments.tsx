/** The segments of the value log with their garbage, as `nokv vlog` lists them. */

import type { JSX } from 'preact';
import { bytesText } from '../../../../cluster/pd/ui/format.js';
import type { ValueLog } from '../../shared/tree-messages.js';
import { Bar } from '../overview/charts.js';
import { useMore } from '../panel/value-view.js';
import { Faults } from './faults.js';
import { counted, percentText } from './tree-text.js';

const SEGMENTS_STEP = 16;

export function Segments({ valueLog }: { readonly valueLog: ValueLog }): JSX.Element {
  const { segments, verdicts, remark, faults } = valueLog;
  const [shown, more] = useMore(segments.length, SEGMENTS_STEP, 'segments');
  return (
    <>
      <Faults title="These figures may be wrong, because files are missing or corrupt" faults={faults} />
      {segments.length > 0 && <SegmentTable {...{ valueLog, shown }} />}
      {more}
      {verdicts.length > 0 && (
        <dl class="properties soft">
          {verdicts.map(([verdict, meaning]) => (
            <div>
              <dt>{verdict}</dt>
              <dd>{meaning}</dd>
            </div>
          ))}
        </dl>
      )}
      {remark !== undefined && <p class="soft">{remark}</p>}
    </>
  );
}

function SegmentTable(props: { readonly valueLog: ValueLog; readonly shown: number }): JSX.Element {
  const { segments } = props.valueLog;
  const largest = segments.reduce((size, { bytes }) => Math.max(size, bytes), 1);
  const sum = (field: 'bytes' | 'liveBytes' | 'garbageBytes'): number =>
    segments.reduce((total, segment) => total + segment[field], 0);
  const [live, garbage] = [sum('liveBytes'), sum('garbageBytes')];
  const sizes = (...all: number[]): JSX.Element[] => all.map((bytes) => <td class="numeric">{bytesText(bytes)}</td>);
  return (
    <table class="chart segments">
      <thead>
        <tr>
          <th>Segment</th>
          <th class="numeric">Bucket</th>
          <td />
          <th class="numeric">Size</th>
          <th class="numeric">
            <span class="swatch part-0" />
            Live
          </th>
          <th class="numeric">
            <span class="swatch part-1" />
            Garbage
          </th>
          <th class="numeric">Share</th>
          <th>Verdict</th>
        </tr>
      </thead>
      <tbody>
        {segments.slice(0, props.shown).map((segment) => (
          <tr>
            <th>{segment.name}</th>
            <td class="numeric">{segment.bucket}</td>
            <Bar parts={[segment.liveBytes, segment.garbageBytes]} whole={largest} />
            {sizes(segment.bytes, segment.liveBytes, segment.garbageBytes)}
            <td class="numeric">{percentText(segment.garbageShare)}</td>
            <td>
              <span class={`badge ${/^(?:collect|remove)$/.test(segment.verdict) ? 'warning' : ''}`}>
                {segment.verdict}
              </span>
            </td>
          </tr>
        ))}
      </tbody>
      {segments.length > 1 && (
        <tfoot>
          <tr>
            <th colSpan={3}>{counted(segments.length, 'segment')}</th>
            {sizes(sum('bytes'), live, garbage)}
            <td class="numeric">{percentText(garbage / Math.max(1, live + garbage))}</td>
            <td />
          </tr>
        </tfoot>
      )}
    </table>
  );
}
