/**
 * Ties everything in a tab to one login. When that login ends or another takes its place, the drafts are dropped and
 * the page is loaded again, which leaves no dialog, cached response or running request behind.
 */
import { useEffect, useLayoutEffect } from 'react';
import { queries, type Session } from '../api/queries.ts';
import { ssoProblem } from '../api/sso.ts';
import { plural } from '../format.ts';
import { drafts } from '../pages/config/drafts.ts';
import { createStore, storedValue } from './store.ts';

const NOBODY = '';
const ENDED =
  'Your login has ended. It expired, the password was changed, the user was removed, or you logged out in another tab.';

/** Whose drafts the tab has. It is stored like them, because the login may change between two loads of the page. */
const owner = storedValue('sessionStorage', `login ${location.pathname}`, NOBODY);
/** Says why the previous login has ended, until the user has seen that. */
export const loginNotice = storedValue('sessionStorage', `notice ${location.pathname}`, '');
const isReloading = createStore(false);
/** The tabs of a browser share their cookies, so a login or logout in one also changes the others. */
const otherTabs = new BroadcastChannel('tonearm.login');
let hasShownLogin = false;

function loginOf({ role, name }: Session): string {
  return role === null ? NOBODY : name;
}

function describeEnd(next: string): string {
  const reason =
    next === NOBODY ? ssoProblem.get() || ENDED : `You are now logged in as ${next} instead.`;
  const { length } = drafts.get();
  return length === 0
    ? reason
    : `${reason} Unapplied edits of ${plural(length, 'config file')} were discarded.`;
}

/** Hands the tab to the login `next`, or to nobody. */
export function changeLogin(next = NOBODY, notice = ''): void {
  if (hasShownLogin) isReloading.set(true);
  if (notice !== '') loginNotice.set(notice);
  drafts.set([]);
  owner.set(next);
  otherTabs.postMessage(null);
  if (!hasShownLogin) return;
  // The parameters of a page name its open dialog, and may quote keys.
  history.replaceState(null, '', location.hash.replace(/\?.*/, '') || '#/');
  location.reload();
}

/** Returns whether the tab's content belongs to this session, and may be shown. */
export function useLoginScope(session: Session | undefined): boolean {
  const login = session && loginOf(session);
  const [present, isEnding] = [owner.use(), isReloading.use()];
  useLayoutEffect(() => {
    if (login === undefined || isEnding) return;
    if (login !== present) changeLogin(login, present === NOBODY ? '' : describeEnd(login));
    else hasShownLogin = login !== NOBODY;
  }, [login, present, isEnding]);
  useEffect(() => {
    const check = (): void => void queries.invalidateQueries({ queryKey: ['auth/session'] });
    otherTabs.addEventListener('message', check);
    return () => otherTabs.removeEventListener('message', check);
  }, []);
  return login === present && !isEnding;
}
