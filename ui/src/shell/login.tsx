import type { SsoStatus } from '@tonearm/runtime/internal';
import { type ReactNode, useEffect, useState } from 'react';
import { request } from '../api/client.ts';
import { queries, type Session, useGet, useSession } from '../api/queries.ts';
import { linkCode, SSO_STATUS, ssoProblem, startLogin } from '../api/sso.ts';
import { Field, formValues } from '../components/fields.tsx';
import { Loading, Notice } from '../components/states.tsx';
import { messageOf, plural } from '../format.ts';
import logo from '../logo.svg';
import { drafts } from '../pages/config/drafts.ts';
import { loginNotice } from './login-scope.ts';
import { href, navigate, useRoute } from './route.ts';

export function Login(): ReactNode {
  const { page, params } = useRoute();
  const code = params.get('code');
  const isSsoLink = linkCode() !== undefined;
  const [error, setError] = useState('');
  const [isBusy, setBusy] = useState(false);
  const hasSso = useGet<SsoStatus>(SSO_STATUS).data?.enabled === true;

  async function logInWithSso(): Promise<void> {
    setBusy(true);
    loginNotice.set('');
    await startLogin().catch((failure: unknown) => setError(messageOf(failure)));
    setBusy(false);
  }

  async function logIn(credentials: object): Promise<void> {
    setBusy(true);
    try {
      const session = await request<Session>('POST', 'auth/login', credentials);
      ssoProblem.set('');
      loginNotice.set('');
      queries.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== 'auth/session' });
      queries.setQueryData(['auth/session'], session);
      if (page === 'login') navigate(href(''), true);
    } catch (failure) {
      setError(messageOf(failure));
      if (code !== null) navigate(href('login'), true);
    }
    setBusy(false);
  }

  useEffect(() => {
    document.title = 'Log in · Tonearm';
    // A link of `tonearm ui` that is opened in a tab with the Web UI changes only the fragment, which loads nothing.
    if (isSsoLink) location.reload();
  }, [isSsoLink]);

  if (code !== null)
    return <LinkLogin key={code} isBusy={isBusy} accept={() => void logIn({ code })} />;
  return (
    <main className="login">
      <form
        className="card"
        onSubmit={(event) => {
          event.preventDefault();
          const { text } = formValues(event.currentTarget);
          void logIn({ username: text('username'), password: text('password') });
        }}
      >
        <img src={logo} alt="" width="44" height="44" />
        <h1>Log in to Tonearm</h1>
        <Reason error={error} />
        {hasSso && (
          <button
            type="button"
            className="button primary"
            disabled={isBusy}
            onClick={() => void logInWithSso()}
          >
            Log in with single sign-on
          </button>
        )}
        <Field
          label="Username"
          name="username"
          autoComplete="username"
          autoCapitalize="none"
          required
          autoFocus
        />
        <Field
          label="Password"
          name="password"
          type="password"
          autoComplete="current-password"
          required
        />
        <button type="submit" className={hasSso ? 'button' : 'button primary'} disabled={isBusy}>
          Log in
        </button>
        <p className="muted small">
          The password of <code>admin</code> is the cluster cookie. <code>tonearm ui</code> prints a
          link that logs you in.
        </p>
      </form>
    </main>
  );
}

/** Says why the last login failed or ended. */
function Reason({ error }: { error: string }): ReactNode {
  const [problem, notice] = [ssoProblem.use(), loginNotice.use()];
  if (error || problem) return <Notice tone="bad">{error || problem}</Notice>;
  return notice && <Notice tone="warn">{notice}</Notice>;
}

/** Follows a link of `tonearm ui`, which logs in as `admin`. It asks before it replaces another user's login. */
function LinkLogin({ isBusy, accept }: { isBusy: boolean; accept: () => void }): ReactNode {
  const { length } = drafts.use();
  const present = useSession().data;
  const user = present?.via === 'anonymous' ? undefined : present?.name;
  useEffect(() => {
    // The code works only once, so it is not used if `admin` opens the link again.
    if (user === 'admin') navigate(href(''), true);
    else if (user === undefined) accept();
  }, []);
  if (user === undefined || user === 'admin' || isBusy) return <Loading />;
  return (
    <main className="login">
      <form
        className="card"
        onSubmit={(event) => {
          event.preventDefault();
          accept();
        }}
      >
        <h1>Log in as admin?</h1>
        <p>
          You are logged in as {user}. This link logs you in as admin instead, in all tabs.
          {length > 0 && ` That discards your unapplied edits of ${plural(length, 'config file')}.`}
        </p>
        <button type="submit" className="button primary">
          Log in as admin
        </button>
        <button type="button" className="button" onClick={() => navigate(href(''), true)}>
          Stay logged in as {user}
        </button>
      </form>
    </main>
  );
}
