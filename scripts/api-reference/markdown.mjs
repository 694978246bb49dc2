/**
 * Renders the items of model.mjs as one Markdown page. Each call gets a heading such as `Db.put`, whose anchor is
 * `#dbput`. Error codes, paths such as docs/guides/watch.md, and names of the page in backticks become links.
 *
 * The page says everything once. A description or a table that an earlier section has becomes a link to that section.
 */

import { posix } from 'node:path';
import { memberOf, originalOf } from './omissions.mjs';
import { CALL_ORDER, OPTION_ORDER, REFUSED_OPTIONS } from './pages.mjs';

/** A longer list of options is not repeated at a call, if its type has a section. */
const OPTIONS_AT_CALL_MAX = 20;
/** A table leaves out the rows that an earlier one has, if they are all of its rows or at least this many. */
const SHARED_ROWS_MIN = 4;

const anchorOf = (heading) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');
const fenced = (language, code) => `\`\`\`${language}\n${code}\n\`\`\``;
const unwrapped = (text) => text.replaceAll(/(?<!\n)\n(?![\n-]) */g, ' ');
const listed = (names) =>
  names
    .map((name) => `\`${name}\``)
    .join(', ')
    .replace(/, (?!.*, )/, ' and ');
/** Two rows with the same key describe the same option or property, whatever their types of keys and values are. */
const rowKey = ({ name, comment }) => `${name} ${comment?.text.replaceAll(/\s+/g, ' ')}`;

/** Sorts the items that `order` names to the front, and symbols such as `[dispose]` to the end. */
function ordered(items, order) {
  const last = (name) => order.length + Number(name.startsWith('['));
  const rank = ({ name }) => (order.includes(name) ? order.indexOf(name) : last(name));
  return items.toSorted((a, b) => rank(a) - rank(b));
}

/** Returns the options that `title` or its calls accept, in the order of OPTION_ORDER. */
function accepted(title, options) {
  const refused = REFUSED_OPTIONS[title.split('.')[0]] ?? [];
  const rank = ({ name }) => OPTION_ORDER.indexOf(name);
  const kept = options.filter(({ name }) => !refused.includes(name));
  return kept.length > OPTIONS_AT_CALL_MAX ? kept : kept.toSorted((a, b) => rank(a) - rank(b));
}

/** Splits the text of a `@throws` tag into one line per error, and names the classes of NoKV by their codes. */
function errorLines(text) {
  const codeOf = (name) =>
    name
      .replace('Transaction', 'Txn')
      .replaceAll(/(?=[A-Z])/g, '_')
      .toUpperCase();
  return text
    .replaceAll(/\s+/g, ' ')
    .replace('(rejects) ', '')
    .replaceAll(/\b(?!Type|Range|Nokv|Level|Aggregate)([A-Z]\w+)Error\b/g, (_, name) => `NOKV${codeOf(name)}`)
    .split(/; (?=[A-Z]|the )/)
    .map((line) => `${line[0].toUpperCase()}${line.slice(1).replace(/\.?$/, '.')}`);
}

/** `errorCodes` are the headings of the error reference. */
export function renderPage(page, exports, errorCodes) {
  return `${new Page(page, exports, errorCodes).blocks().filter(Boolean).join('\n\n')}\n`;
}

class Page {
  /** Maps the title of each item that has a section to its heading. */
  headings = new Map();
  shownExamples = new Set();
  /** Maps the description of each call so far to the title of the first call that has it. */
  shownCalls = new Map();
  /** The tables so far, as `{ title, keys }`: the title of the section, and the keys of the printed rows. */
  shownTables = [];

  constructor(page, items, errorCodes) {
    const modules = items.filter(({ kind }) => kind === 'module');
    const exports = items.slice(modules.length);
    const alphabetical = exports.toSorted((a, b) => (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1));
    Object.assign(this, { page, modules, errorCodes, exports: ordered(alphabetical, page.main) });
    const calls = exports.flatMap((owner) => this.ownMembers(owner, 'call'));
    const taken = new Set();
    // `Db.iterator` and `DbIterator` would have the same anchor, and the call keeps it.
    for (const { title } of [...calls, ...exports]) {
      const plain = title.replace('.[', '[Symbol.');
      const heading = taken.has(anchorOf(plain)) ? `${plain} (type)` : plain;
      taken.add(anchorOf(heading));
      this.headings.set(title, heading);
    }
  }

  blocks() {
    const { page, modules, exports } = this;
    const [main, others] = [exports.slice(0, page.main.length), exports.slice(page.main.length)];
    const links = (items) => items.map(({ title }) => this.link(title)).join(', ');
    const functions = others.filter(({ kind }) => kind === 'call');
    const types = others.filter(({ kind }) => kind !== 'call');
    const shared = exports.filter((item) => item.modules.length > 1).map(({ title }) => title);
    return [
      `# ${listed(modules.map(({ title }) => title))}`,
      '<!-- `npm run docs:api` generates this page from the doc comments in src. Edit those instead. -->',
      ...modules.flatMap((module) => this.description(module)),
      '[The API overview](../api.md) explains the signatures, the examples, and the errors that every call can have.',
      shared.length > 0 &&
        `Import a name from \`${modules[0].title}\`, unless its section names another module. [Both modules export](#exports-of-both-modules) the common types and errors.`,
      `**Contents:** ${links(main)}.`,
      functions.length > 0 && `**Other functions:** ${links(functions)}.`,
      ...[...main, ...functions].flatMap((item) => this.section(item, '##')),
      '## Other types',
      `${links(types.filter(({ title }) => shared.length === 0 || !/.Options$/.test(title)))}.`,
      ...types.flatMap((item) => this.section(item, '###')),
      shared.length > 0 && '## Exports of both modules',
      shared.length > 0 && `Both modules export ${listed(shared)}.`,
    ];
  }

  ownMembers(owner, kind) {
    const members = (owner.members ?? []).filter((member) => member.kind === kind);
    const own = members.filter((member) => !originalOf(this.page, this.exports, owner, member));
    return kind === 'call' ? ordered(own, CALL_ORDER) : own;
  }

  section(item, level) {
    const [module = this.modules[0].title] = item.modules ?? [];
    const origin = module === this.modules[0].title ? '' : `\n\nModule: \`${module}\`.`;
    const heading = `${level} ${this.headings.get(item.title)}${origin}`;
    if (item.kind === 'object') return [heading, ...this.object(item, level)];
    const code = item.kind === 'call' ? item.code : `type ${item.declared ?? item.name} = ${item.code}`;
    // The comment of a computed type explains it better than its expansion does.
    const isShown = item.kind === 'call' || !/[{&?]/.test(code);
    return [heading, isShown && fenced('ts', code), ...this.description(item)];
  }

  object(owner, level) {
    const calls = this.ownMembers(owner, 'call');
    const originals = ordered(owner.members, CALL_ORDER).flatMap(
      (member) => originalOf(this.page, this.exports, owner, member) ?? [],
    );
    const links = (members) =>
      members.map(({ name, title }) => this.link(title, name.replace(/^\[/, '[Symbol.'))).join(', ');
    const repeated = (this.page.sameCalls?.[owner.title] ?? []).map((type) => {
      const members = originals.filter(({ title }) => title.startsWith(`${type}.`));
      return members.length > 0 && `**As in ${this.link(type)}:** ${links(members)}.`;
    });
    const properties = this.ownMembers(owner, 'property');
    const rows = /(Options|Range)$/.test(owner.title) ? accepted(owner.title, properties) : properties;
    const lacking = properties.filter((one) => this.counterpartOf(one) === null).map(({ name }) => name);
    return [
      ...this.description(owner),
      ...repeated,
      calls.length > 3 && `**Calls:** ${links(calls)}.`,
      ...this.table(owner.title, 'Property', rows),
      lacking.length > 0 && `A cluster lacks ${listed(lacking)}.`,
      ...calls.flatMap((call) => this.section(call, `${level}#`)),
    ];
  }

  /** Returns the same member on a cluster, null if a cluster lacks it, or undefined if its type has no counterpart. */
  counterpartOf({ title, name }) {
    const type = title.includes('.') ? this.page.onCluster?.[title.split('.')[0]] : undefined;
    return type && (memberOf(this.exports, type, name) ?? null);
  }

  description(item) {
    const { title, kind, code = '', options = [], encodedParameter } = item;
    const comment = kind === 'call' ? this.unrepeated(item) : item.comment;
    const { text = '', throws = [], examples = [], cluster } = comment ?? {};
    const tabled = new Set(options.map(({ type }) => /^\w*/.exec(type)[0]));
    const types = [...new Set(code.match(/\b[A-Z]\w+/g))].filter(
      (name) => this.headings.has(name) && !tabled.has(name) && !title.startsWith(`${name}.`) && name !== title,
    );
    const fresh = examples.filter((example) => !this.shownExamples.has(example));
    for (const example of fresh) this.shownExamples.add(example);
    return [
      this.prose(unwrapped(text), title),
      ...fresh.map((example) => example.replace(/^```ts/, '```js')),
      ...options.flatMap((one) => this.options(title, one)),
      encodedParameter &&
        `\`${encodedParameter}\` also takes [\`keyEncoding\` and \`valueEncoding\`](../../guides/encodings.md).`,
      throws.length > 0 && '**Errors:**',
      throws
        .flatMap(errorLines)
        .map((line) => `- ${this.prose(line, title)}`)
        .join('\n'),
      ...this.clusterNote(item, cluster),
      types.length > 0 && `**Types:** ${types.map((name) => this.link(name)).join(', ')}.`,
    ];
  }

  /**
   * Returns the comment of a call, or a reference to an earlier call with the same comment: `Transaction.get` refers to
   * `Db.get`. A comment without errors is hardly longer than the reference.
   */
  unrepeated({ title, comment }) {
    if (comment === undefined || comment.throws.length === 0) return comment;
    const first = this.shownCalls.get(comment.text);
    if (first !== undefined) return { text: `See \`${first}\`.` };
    this.shownCalls.set(comment.text, title);
    return comment;
  }

  /** Combines the tag `@cluster` with the differences of the result and the options that the declarations show. */
  clusterNote(item, text = '') {
    const other = this.counterpartOf(item);
    if (other === null) return ['**On a cluster:** This call does not exist.'];
    const optionsOf = (call) =>
      accepted(
        item.title,
        (call?.options ?? []).flatMap(({ members }) => members),
      );
    const [ours, theirs] = other === undefined ? [[], []] : [optionsOf(item), optionsOf(other)];
    const lacking = ours.map(({ name }) => name).filter((name) => !theirs.some((one) => one.name === name));
    const differing = theirs.filter((one) => !ours.map(rowKey).includes(rowKey(one)));
    const differences = [
      other?.returned?.startsWith('Promise<') && !item.returned.startsWith('Promise<') && 'returns a promise',
      lacking.length > 0 && `does not take ${listed(lacking)}`,
    ].filter(Boolean);
    const note = `${differences.length > 0 ? `The call ${differences.join(', and ')}. ` : ''}${unwrapped(text)}`.trim();
    return [
      note !== '' && `**On a cluster:** ${this.prose(note, item.title)}`,
      ...this.table(item.title, 'Option on a cluster', differing),
    ];
  }

  options(title, { parameter, type, members }) {
    const [name] = /^\w*/.exec(type);
    const isElsewhere = members.length > OPTIONS_AT_CALL_MAX && this.headings.has(name);
    if (isElsewhere) return [`**Options:** see ${this.link(name)}.`];
    return this.table(title, parameter === 'range' ? 'Field of `range`' : 'Option', accepted(title, members));
  }

  /**
   * Returns the blocks that list `members` in the section `title`: links to earlier tables, and a table of the rest.
   */
  table(title, what, members) {
    const nameOf = ({ name, isOptional }) => `${name}${isOptional && what === 'Property' ? '?' : ''}`;
    const references = [];
    let rest = members;
    while (rest.length > 0 && this.shownTables.length > 0) {
      const matches = this.shownTables.map((table) => [table, rest.filter((one) => table.keys.has(rowKey(one)))]);
      const [[table, shared]] = matches.toSorted((a, b) => b[1].length - a[1].length);
      const isAllShown = rest.every((one) => matches.some(([, some]) => some.includes(one)));
      if (shared.length < SHARED_ROWS_MIN && !isAllShown) break;
      references.push(`${listed(shared.map(nameOf))} as in ${this.link(table.title)}`);
      rest = rest.filter((one) => !shared.includes(one));
    }
    const plural = what.replace(/^\w+/, (word) => (word === 'Property' ? 'Properties' : `${word}s`));
    if (rest.length === 0) return references.length > 0 ? [`**${plural}:** ${references.join('; ')}.`] : [];
    this.shownTables.push({ title, keys: new Set(rest.map(rowKey)) });
    const rows = rest.map((member) => this.row(nameOf(member), member));
    return [
      [`| ${what} | Type | Meaning |`, '| --- | --- | --- |', ...rows].join('\n'),
      references.length > 0 && `**Other ${plural.toLowerCase()}:** ${references.join('; ')}.`,
    ];
  }

  row(name, { code, comment }) {
    const type = this.headings.has(/^\w+/.exec(code)?.[0]) ? this.link(/^\w+/.exec(code)[0], code) : `\`${code}\``;
    const errors = (comment?.throws ?? []).flatMap(errorLines).map((line) => `Throws ${line}`);
    const note = comment?.cluster === undefined ? [] : [`**On a cluster:** ${comment.cluster}`];
    const text = this.prose([comment?.text ?? '', ...errors, ...note].join(' ')).replaceAll(/\n+/g, ' ');
    const cells = [`\`${name}\``, code.length > 120 ? '`object`' : type, text];
    return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  }

  link(title, text = title) {
    const heading = this.headings.get(title);
    return heading === undefined ? `\`${text}\`` : `[\`${text}\`](#${anchorOf(heading)})`;
  }

  /** In the text of `Db.del`, the name `put` links to `Db.put`. */
  prose(text, title = '') {
    const token =
      /`([^`]+)`|\b(?:NokvError )?(NOKV_[A-Z_]+)|\b(docs\/[\w/-]+\.md(?:#[\w-]+)?)|\b([A-Z]\w+Error)\b|\*\*|[<*]/g;
    return text.replaceAll(token, (all, code, errorCode, path, errorClass) => {
      const name = code ?? errorCode ?? errorClass;
      if (this.errorCodes.includes(name)) return `[\`${name}\`](../errors.md#${name.toLowerCase()})`;
      if (name !== undefined) {
        const sibling = `${title.split('.')[0]}.${name}`;
        const target = this.headings.has(sibling) ? sibling : name;
        return target === title ? `\`${name}\`` : this.link(target, name);
      }
      if (all === '**') return all;
      if (path === undefined) return `\\${all}`;
      // The package does not ship the design pages.
      if (path.startsWith('docs/internals/')) return `\`${path}\``;
      return `[${posix.basename(path)}](${posix.relative('docs/reference/api', path)})`;
    });
  }
}
