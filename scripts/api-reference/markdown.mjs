/**
 * Renders the items of model.mjs as one Markdown page. Each call gets a heading such as `Db.put`, whose anchor is
 * `#dbput`. Error codes, paths such as docs/guides/watch.md, and names of the page in backticks become links.
 */

import { posix } from 'node:path';
import { originalOf } from './omissions.mjs';
import { CALL_ORDER, OPTION_ORDER, REFUSED_OPTIONS } from './pages.mjs';

/** A longer list of options is not repeated at a call, if its type has a section. */
const OPTIONS_AT_CALL_MAX = 20;

const anchorOf = (heading) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');
const fenced = (language, code) => `\`\`\`${language}\n${code}\n\`\`\``;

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

  constructor(page, [module, ...exports], errorCodes) {
    const alphabetical = exports.toSorted((a, b) => (a.name.toLowerCase() < b.name.toLowerCase() ? -1 : 1));
    Object.assign(this, { page, module, errorCodes, exports: ordered(alphabetical, page.main) });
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
    const { page, module, exports } = this;
    const [main, others] = [exports.slice(0, page.main.length), exports.slice(page.main.length)];
    const links = (items) => items.map(({ title }) => this.link(title)).join(', ');
    const functions = others.filter(({ kind }) => kind === 'call');
    const types = others.filter(({ kind }) => kind !== 'call');
    return [
      `# \`${page.module}\``,
      '<!-- `npm run docs:api` generates this page from the doc comments in src. Edit those instead. -->',
      ...this.description(module),
      '[The API overview](../api.md) explains the signatures, the examples, and the errors that every call can have.',
      `**Contents:** ${links(main)}.`,
      functions.length > 0 && `**Other functions:** ${links(functions)}.`,
      ...[...main, ...functions].flatMap((item) => this.section(item, '##')),
      '## Other types',
      `${links(types)}.`,
      ...types.flatMap((item) => this.section(item, '###')),
    ];
  }

  ownMembers(owner, kind) {
    const members = (owner.members ?? []).filter((member) => member.kind === kind);
    const own = members.filter((member) => !originalOf(this.page, this.exports, owner, member));
    return kind === 'call' ? ordered(own, CALL_ORDER) : own;
  }

  section(item, level) {
    const heading = `${level} ${this.headings.get(item.title)}`;
    if (item.kind === 'object') return [heading, ...this.object(item, level)];
    const code = item.kind === 'call' ? item.code : `type ${item.declared ?? item.name} = ${item.code}`;
    // The comment of a computed type explains it better than its expansion does.
    const isShown = item.kind === 'call' || !/[{&?]/.test(code);
    return [heading, isShown && fenced('ts', code), ...this.description(item)];
  }

  object(owner, level) {
    const calls = this.ownMembers(owner, 'call');
    const original = this.page.sameCalls[owner.title];
    const repeated = ordered(owner.members, CALL_ORDER).filter((member) =>
      originalOf(this.page, this.exports, owner, member),
    );
    const links = (members, type) =>
      members.map(({ name }) => this.link(`${type}.${name}`, name.replace(/^\[/, '[Symbol.'))).join(', ');
    const properties = this.ownMembers(owner, 'property');
    return [
      ...this.description(owner),
      repeated.length > 0 && `**As in ${this.link(original)}:** ${links(repeated, original)}.`,
      calls.length > 3 && `**Calls:** ${links(calls, owner.title)}.`,
      this.table('Property', /(Options|Range)$/.test(owner.title) ? accepted(owner.title, properties) : properties),
      ...calls.flatMap((call) => this.section(call, `${level}#`)),
    ];
  }

  description({ title, comment, code = '', options = [], encodedParameter }) {
    const { text = '', throws = [], examples = [] } = comment ?? {};
    const tabled = new Set(options.map(({ type }) => /^\w*/.exec(type)[0]));
    const types = [...new Set(code.match(/\b[A-Z]\w+/g))].filter(
      (name) => this.headings.has(name) && !tabled.has(name) && !title.startsWith(`${name}.`) && name !== title,
    );
    // A transaction inherits the comments of the database's reads, whose examples do not show a transaction.
    const fresh = examples.filter((example) => !this.shownExamples.has(example));
    for (const example of fresh) this.shownExamples.add(example);
    return [
      this.prose(text.replaceAll(/(?<!\n)\n(?![\n-]) */g, ' '), title),
      ...fresh.map((example) => example.replace(/^```ts/, '```js')),
      ...options.map((one) => this.options(title, one)),
      encodedParameter &&
        `\`${encodedParameter}\` also takes [\`keyEncoding\` and \`valueEncoding\`](../../guides/encodings.md).`,
      throws.length > 0 && '**Errors:**',
      throws
        .flatMap(errorLines)
        .map((line) => `- ${this.prose(line, title)}`)
        .join('\n'),
      types.length > 0 && `**Types:** ${types.map((name) => this.link(name)).join(', ')}.`,
    ];
  }

  options(title, { parameter, type, members }) {
    const [name] = /^\w*/.exec(type);
    const isElsewhere = members.length > OPTIONS_AT_CALL_MAX && this.headings.has(name);
    if (isElsewhere) return `**Options:** see ${this.link(name)}.`;
    return this.table(parameter === 'range' ? 'Field of `range`' : 'Option', accepted(title, members), false);
  }

  table(what, members, marksOptional = true) {
    if (members.length === 0) return undefined;
    const rows = members.map(({ name, isOptional, code, comment }) => {
      const type = this.headings.has(/^\w+/.exec(code)?.[0]) ? this.link(/^\w+/.exec(code)[0], code) : `\`${code}\``;
      const errors = (comment?.throws ?? [])
        .flatMap(errorLines)
        .map((line) => ` Throws ${line}`)
        .join('');
      const text = this.prose(`${comment?.text ?? ''}${errors}`).replaceAll(/\n+/g, ' ');
      const cells = [
        `\`${name}${isOptional && marksOptional ? '?' : ''}\``,
        code.length > 120 ? '`object`' : type,
        text,
      ];
      return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
    });
    return [`| ${what} | Type | Meaning |`, '| --- | --- | --- |', ...rows].join('\n');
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
      return `[${posix.basename(path)}](${posix.relative('docs/reference/api', path)})`;
    });
  }
}
