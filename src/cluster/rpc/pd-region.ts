/**
 * The ids of PD's own region and members. A PD member is a store with a workdir, and the members form one Raft group
 * that holds PD's state. Their ids are above all ids that operators configure or PD allocates, so a member is never
 * mistaken for a data store, nor PD's region for a data region.
 */

const PD_ID_BASE = 2 ** 40;

export const PD_REGION = PD_ID_BASE;

/** Returns the store id of a PD member. Members are numbered from 1. */
export const pdStoreId = (member: number): number => PD_ID_BASE + member;

export const pdMemberOf = (storeId: number): number => storeId - PD_ID_BASE;

/** The name of the view that lists the members. */
export const MEMBERS_VIEW = 'members';

export const isPdStore = (storeId: number): boolean => storeId > PD_ID_BASE;
