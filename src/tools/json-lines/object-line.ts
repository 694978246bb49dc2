/**
 * Makes a row of a line that holds any JSON object, such as {"id": 7, "name": "Ada"}. The user names the fields of the
 * key. The value is the whole object or one field. Both are taken from the text of the line, so that every number keeps
 * its digits.
 */

import { NokvError } from '../../base/errors.js';
import type { ObjectFields } from './import-format.js';
import { compactJson, propertiesOf } from './json-text.js';
import { checkedRow, type JsonParts, parseObject, type parseRow, shown, TRAILER } from './row-line.js';
import { isVersionLine } from './version-line.js';

/** Returns a replacement for `parseRow`. @throws NokvError NOKV_INVALID for a tuple without a key encoding */
export function objectParser(
  { keyFields, valueField, isTuple = keyFields.length > 1, hasPaths = false }: ObjectFields,
  { isKeyJson = false, isValueJson = false }: JsonParts,
): typeof parseRow {
  if (isTuple && !isKeyJson) {
    throw new NokvError('NOKV_INVALID', 'Cannot use --key-column: several key fields make a tuple, which is not text', {
      hint: 'Give --key-encoding ordered',
    });
  }
  const wanted = valueField === undefined ? keyFields : [...keyFields, valueField];
  return (line) => {
    const parsed = parseObject(line);
    if (typeof parsed === 'string') return { problem: parsed };
    if ('row_version' in parsed && isVersionLine(parsed)) return TRAILER;
    const properties = propertiesOf(line);
    const texts: string[] = [];
    for (const [i, name] of wanted.entries()) {
      const [first, second] = propertiesAt(properties, hasPaths && i < keyFields.length ? name.split('.') : [name]);
      if (first === undefined) return { problem: `it has no field ${shown(name)}` };
      if (second !== undefined) return { problem: `it has the field ${shown(name)} twice` };
      texts.push(first[1]);
    }
    const value = valueField === undefined ? compactJson(line) : (texts.pop() as string);
    for (const [i, json] of texts.entries()) {
      const reason = problemOfKeyField(json, isKeyJson);
      if (reason !== undefined) return { problem: `its key field ${shown(keyFields[i])} ${reason}` };
    }
    const key = isTuple ? `[${texts.join(',')}]` : texts.join('');
    return checkedRow({ key: fieldOf(key, isKeyJson), value: fieldOf(value, isValueJson) }, isKeyJson);
  };
}

type Properties = ReturnType<typeof propertiesOf>;

/** Returns the properties at a path. There are several if an object repeats a name. */
function propertiesAt(properties: Properties, [name, ...rest]: readonly string[]): Properties {
  const found = properties.filter(([one]) => one === name);
  if (rest.length === 0) return found;
  return found.flatMap(([, json]) => (json.startsWith('{') ? propertiesAt(propertiesOf(json), rest) : []));
}

function problemOfKeyField(json: string, isKeyJson: boolean): string | undefined {
  if (json === 'null' || json === '""') return 'is empty';
  return isKeyJson || /^["\d-]/.test(json) ? undefined : 'is not a string or a number';
}

/** Without an encoding that takes JSON, a string is stored without its quotes, and any other value as its JSON text. */
function fieldOf(json: string, isJson: boolean): string {
  return !isJson && json.startsWith('"') ? (JSON.parse(json) as string) : json;
}
