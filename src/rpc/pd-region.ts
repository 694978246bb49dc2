/**
 * The region in which the control plane keeps what it knows. Its members are stores like any others, with a workdir and a raft group of
 * their own. Their ids, and that of the region, lie above all that operators write down and that the control plane gives out: so nobody
 * takes a member for a store of data, or this region for one with rows of users.
 */

const PD_ID_BASE = 2 ** 40;

export const PD_REGION = PD_ID_BASE;

/** Of a member, by its number, from 1. */
export const pdStoreId = (member: number): number => PD_ID_BASE + member;

export const pdMemberOf = (storeId: number): number => storeId - PD_ID_BASE;

/** The name of the view that lists the members. */
export const MEMBERS_VIEW = 'members';

export const isPdStore = (storeId: number): boolean => storeId > PD_ID_BASE;
