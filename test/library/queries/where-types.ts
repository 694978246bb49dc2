/** The types of `where` and `orderBy`. Only the type check reads this file. */

import { type Db, type DefinedCollection, type FieldQuery, isNull, range, type Where } from '../../../src/index.js';

interface Booking {
  readonly tenant: string;
  readonly status: 'open' | 'closed';
  readonly start: Date;
  readonly cents: number;
  readonly guest?: { readonly name: string };
  readonly tags: string[];
}
type Bookings = DefinedCollection<string, Booking>;

export const accepted = (bookings: Bookings, untyped: DefinedCollection<string, unknown>, from?: Date): unknown[] => {
  const where: Where<Booking> = { tenant: 'a', status: 'open', start: range({ gte: from, lt: undefined }) };
  const query: FieldQuery<Booking> = { where, orderBy: ['start', 'guest.name'] };
  return [
    bookings.find({ ...query, reverse: true, filter: ({ cents }) => cents > 0 }),
    bookings.count(query),
    bookings.live({ where: { 'guest.name': isNull, status: range({ gt: 'd' }) }, orderBy: 'start', limit: 5 }),
    bookings.begin().find({ where: { cents: range({ gt: 1, lt: 9 }) } }),
    bookings.begin().count(query),
    untyped.find({ where: { any: 1, 'other.field': range({ lt: 'a' }), gone: isNull }, orderBy: 'any' }),
  ];
};

export const refused = (bookings: Bookings, db: Db): unknown[] => [
  // @ts-expect-error a booking has no such field
  bookings.find({ where: { tenat: 'a' } }),
  // @ts-expect-error a booking has no such field
  bookings.find({ orderBy: 'end' }),
  // @ts-expect-error the field has no such value
  bookings.count({ where: { status: 'waiting' } }),
  // @ts-expect-error only the export `range` makes a range
  bookings.find({ where: { cents: { gte: 1 } } }),
  // @ts-expect-error the bound has another type
  bookings.find({ where: { start: range({ gte: 1 }) } }),
  // @ts-expect-error only the export `isNull` matches a missing field
  bookings.find({ where: { 'guest.name': null } }),
  // @ts-expect-error the field is never missing
  bookings.live({ where: { tenant: isNull } }),
  // @ts-expect-error an array has no equality
  bookings.find({ where: { tags: 'a' } }),
  // @ts-expect-error a plain collection has no fields
  bookings.begin().in(db.collection('plain')).find({ where: {} }),
];
