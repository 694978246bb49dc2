/** The small components that all parts of the page share. */

import type { ComponentChildren, JSX } from 'preact';
import type { Problem } from '../shared/messages.js';

/** Paths on a grid of 16 by 16. */
const ICONS = {
  table: 'M2.5 3.5h11v9h-11zM2.5 6.5h11M6.5 6.5v6',
  index: 'M3 4h10M3 8h7M3 12h4',
  rows: 'M2.5 4h1m2.5 0h7.5M2.5 8h1m2.5 0h7.5M2.5 12h1m2.5 0h7.5',
  layers: 'M8 2.5l6 3-6 3-6-3zM2 8.25l6 3 6-3M2 11l6 3 6-3',
  chart: 'M3 13.5V8M8 13.5v-11M13 13.5V5.5',
  search: 'M11.5 7a4.5 4.5 0 11-9 0 4.5 4.5 0 019 0zM10.5 10.5l3 3',
  filter: 'M2.5 3.5h11L9.5 8.5v4l-3 1.25V8.5z',
  refresh: 'M13 8a5 5 0 11-1.5-3.56L13 6M13 2.5V6H9.5',
  download: 'M8 2.5v8M4.75 7.5L8 10.75l3.25-3.25M3 13.5h10',
  plus: 'M8 3v10M3 8h10',
  minus: 'M3 8h10',
  play: 'M5 3.25v9.5L12.5 8z',
  pause: 'M5.5 3.5v9M10.5 3.5v9',
  tree: 'M5.5 3.5h5M3.5 8H7m2 0h3.5M2 12.5h2.75m1.75 0h3m1.75 0H14',
  close: 'M4 4l8 8M12 4l-8 8',
  menu: 'M2.5 4h11M2.5 8h11M2.5 12h11',
  up: 'M8 13V3M4.5 6.5L8 3l3.5 3.5',
  down: 'M8 3v10M4.5 9.5L8 13l3.5-3.5',
  left: 'M10 3.5L5.5 8l4.5 4.5',
  right: 'M6 3.5L10.5 8 6 12.5',
  first: 'M12 3.5L7.5 8l4.5 4.5M4 3.5v9',
  last: 'M4 3.5L8.5 8 4 12.5M12 3.5v9',
  lock: 'M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 015 0v2.5',
  pencil: 'M2.5 13.5l.75-3L11 2.75 13.25 5 5.5 12.75z',
  trash: 'M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.75 9h6.5l.75-9',
  check: 'M3 8.5l3.25 3.25L13 4.5',
  alert: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.01',
  info: 'M14 8A6 6 0 112 8a6 6 0 0112 0zM8 7.5V11M8 5.25v.01',
  external: 'M9 2.5h4.5V7M13.5 2.5l-6 6M11.5 9.5v4h-9v-9h4',
} as const;

export type IconName = keyof typeof ICONS;

export function Icon({ name }: { readonly name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={ICONS[name]} />
    </svg>
  );
}

interface ButtonProps {
  readonly label: string;
  readonly icon?: IconName;
  /** `icon` shows only the icon, and `compact` does so in a narrow window. */
  readonly look?: 'primary' | 'danger' | 'icon' | 'compact' | 'link';
  /** The tooltip. The default for an icon is its label. */
  readonly title?: string | undefined;
  readonly isDisabled?: boolean;
  /** Without a handler, the button submits its form. */
  readonly onClick?: (() => void) | undefined;
}

export function Button({ label, icon, look, title, isDisabled, onClick }: ButtonProps): JSX.Element {
  return (
    <button
      type={onClick === undefined ? 'submit' : 'button'}
      class={`button ${look === undefined ? '' : `as-${look}`}`}
      aria-label={label}
      title={title ?? (look === 'icon' ? label : undefined)}
      disabled={isDisabled}
      onClick={() => onClick?.()}
    >
      {icon && <Icon name={icon} />}
      {look !== 'icon' && <span>{label}</span>}
    </button>
  );
}

/** The messages of errors end without a full stop, as in a terminal. */
export const sentence = (text: string): string => (/[.?]$|^$/.test(text) ? text : `${text}.`);

interface NoticeProps {
  readonly tone: 'info' | 'warning' | 'error' | 'good';
  readonly title?: string;
  readonly children?: ComponentChildren;
}

const NOTICE_ICONS = { info: 'info', warning: 'alert', error: 'alert', good: 'check' } as const;

export function Notice({ tone, title, children }: NoticeProps): JSX.Element {
  return (
    <div class={`notice ${tone}`} role={tone === 'error' ? 'alert' : 'status'}>
      <Icon name={NOTICE_ICONS[tone]} />
      <div>
        {title !== undefined && <strong>{sentence(title)} </strong>}
        {children}
      </div>
    </div>
  );
}

export function ProblemNotice(props: {
  readonly problem: Problem;
  readonly tone?: NoticeProps['tone'];
  readonly children?: ComponentChildren;
}): JSX.Element {
  return (
    <Notice tone={props.tone ?? 'error'} title={props.problem.message}>
      {sentence(props.problem.hint)} {props.children}
    </Notice>
  );
}

interface BlankProps {
  /** Without an icon, the state shows a spinner. */
  readonly icon?: IconName;
  readonly title: string;
  readonly text?: ComponentChildren;
  /** The buttons that lead on. */
  readonly children?: ComponentChildren;
}

/** Fills the space of content that is empty, loading or failed. */
export function Blank({ icon, title, text, children }: BlankProps): JSX.Element {
  const state = icon === undefined ? 'waiting' : icon === 'alert' ? 'failed' : '';
  return (
    <div class={`blank ${state}`} role={icon === 'alert' ? 'alert' : 'status'}>
      <div class="blank-mark">{icon ? <Icon name={icon} /> : <span class="spinner" />}</div>
      <h2>{title}</h2>
      {text && <p>{text}</p>}
      {children && <div class="actions">{children}</div>}
    </div>
  );
}

export function Failed(props: {
  readonly problem: Problem;
  readonly onRetry: () => void;
  readonly children?: ComponentChildren;
}): JSX.Element {
  return (
    <Blank icon="alert" title={props.problem.message} text={sentence(props.problem.hint)}>
      {props.children}
      <Button label="Try again" icon="refresh" onClick={props.onRetry} />
    </Blank>
  );
}

/** Returns the text of a field of the form that an event has submitted. */
export function fieldOf(event: Event, name: string): string[] {
  return new FormData(event.currentTarget as HTMLFormElement).getAll(name) as string[];
}
