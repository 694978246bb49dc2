/** Helpers that create DOM elements. Data from the cluster is always set as text, never as HTML. */

type Child = Node | string;

export function element<T extends keyof HTMLElementTagNameMap>(
  tag: T,
  className: string,
  ...children: readonly Child[]
): HTMLElementTagNameMap[T] {
  const made = document.createElement(tag);
  if (className !== '') made.className = className;
  made.append(...children);
  return made;
}

/** Creates an element of an SVG image. */
export function shape(
  tag: 'svg' | 'path',
  attributes: Readonly<Record<string, string | number>>,
  ...children: readonly Node[]
): SVGElement {
  const made = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
  made.append(...children);
  return made;
}

/** Returns an element of the static page. */
export function byId<T extends HTMLElement>(id: string, type: new () => T): T {
  const found = document.getElementById(id);
  if (found instanceof type) return found;
  throw new Error(`the page has no ${id}`);
}

/** Creates a bar that is filled to the given fraction. */
export function meter(share: number, label: string): HTMLElement {
  const fill = element('span', 'fill');
  fill.style.width = `${Math.round(100 * Math.min(1, Math.max(0, share)))}%`;
  const bar = element('span', 'meter', fill);
  bar.setAttribute('role', 'img');
  bar.setAttribute('aria-label', label);
  return bar;
}
