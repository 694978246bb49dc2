/** Finds what the comments of the public API lack. The items are those of model.mjs. */

/** Returns the item that describes a member of `owner`, if that is the same call or property of another type. */
export function originalOf(page, exports, owner, member) {
  // Closing a reader does not close the database.
  if (owner.title === 'Reader' && member.name === 'close') return undefined;
  return (page.sameCalls?.[owner.title] ?? []).map((type) => memberOf(exports, type, member.name)).find(Boolean);
}

/** Returns the item of the member `name` of an exported type, if it has one. */
export function memberOf(exports, type, name) {
  return exports.find(({ title }) => title === type)?.members?.find((member) => member.name === name);
}

/** Returns one message for each public name without a comment, and for each main call without an example. */
export function omissionsOf(page, exports) {
  const items = exports.flatMap((owner) => [
    owner,
    ...(owner.members ?? []).filter((one) => originalOf(page, exports, owner, one) === undefined),
  ]);
  // The notes on a cluster show options of the members that are not described themselves.
  const all = exports.flatMap((owner) => [owner, ...(owner.members ?? [])]);
  const options = all.flatMap((item) => item.options ?? []).flatMap(({ members }) => members);
  const bare = [...items, ...options].filter(({ comment }) => comment === undefined);
  const hasExample = (title) => items.find((item) => item.title === title)?.comment?.examples.length > 0;
  return [
    ...bare.map(({ where, name = 'the module' }) => `${where}: ${name} has no doc comment`),
    ...exports
      .filter(({ hasMembers }) => hasMembers)
      .map(({ where, name }) => `${where}: ${name} needs the tag @interface`),
    ...page.examples.filter((title) => !hasExample(title)).map((title) => `${page.name}.md: ${title} has no @example`),
  ];
}
