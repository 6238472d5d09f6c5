/** Shows the login page if the user has to log in, and otherwise the requested page of the Web UI. */
import { type ReactNode, useEffect, useLayoutEffect } from 'react';
import { useSession } from '../api/queries.ts';
import { AskedDialog } from '../components/ask.tsx';
import { Loaded, Loading } from '../components/states.tsx';
import { Login } from './login.tsx';
import { useLoginScope } from './login-scope.ts';
import { useRoute } from './route.ts';
import { Shell } from './shell.tsx';
import { useSsoRenewal } from './sso-renewal.ts';
import { theme } from './theme.ts';
import { Toasts } from './toasts.tsx';

export function App(): ReactNode {
  const session = useSession();
  useSsoRenewal(session.data?.via === 'sso');
  const isOwn = useLoginScope(session.data);
  const { page } = useRoute();
  const chosen = theme.use();
  useLayoutEffect(() => {
    document.documentElement.dataset['theme'] = chosen;
  }, [chosen]);
  useEffect(() => {
    // Pressing "/" moves the focus to the page's filter field.
    const onKey = (event: KeyboardEvent): void => {
      const isTyping = (event.target as Element).closest(
        'input, select, [contenteditable], [role=dialog]',
      );
      const filter = document.querySelector<HTMLElement>('main [type=search]');
      if (event.key !== '/' || isTyping !== null || filter === null) return;
      event.preventDefault();
      filter.focus();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  if (session.data !== undefined && !isOwn) return <Loading />;
  return (
    <>
      <Loaded query={session}>
        {(current) =>
          current.role === null || page === 'login' ? <Login /> : <Shell session={current} />
        }
      </Loaded>
      <AskedDialog />
      <Toasts />
    </>
  );
}
