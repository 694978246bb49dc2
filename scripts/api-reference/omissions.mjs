/** Finds what the comments of the public API lack. The items are those of model.mjs. */

/** Returns the item that describes a member of `owner`, if that is the same call or property of another type. */
export function originalOf(page, exports, owner, member) {
  const original = exports.find(({ title }) => title === page.sameCalls[owner.title]);
  // Closing a reader does not close the database.
  if (owner.title === 'Reader' && member.name === 'close') return undefined;
  return original?.members?.find(({ name }) => name === member.name);
}

/** Returns one message for each public name without a comment, and for each main call without an example. */
export function omissionsOf(page, exports) {
  const items = exports.flatMap((owner) => [
    owner,
    ...(owner.members ?? []).filter((one) => originalOf(page, exports, owner, one) === undefined),
  ]);
  const options = items.flatMap((item) => item.options ?? []).flatMap(({ members }) => members);
  const bare = [...items, ...options].filter(({ comment }) => comment === undefined);
  const hasExample = (title) => items.find((item) => item.title === title)?.comment?.examples.length > 0;
  return [
    ...bare.map(({ where, name = 'the module' }) => `${where}: ${name} has no doc comment`),
    ...exports
      .filter(({ hasMembers }) => hasMembers)
      .map(({ where, name }) => `${where}: ${name} needs the tag @interface`),
    ...page.examples.filter((title) => !hasExample(title)).map((title) => `${page.module}: ${title} has no @example`),
  ];
}
