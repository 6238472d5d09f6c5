import { useMutation, useQuery } from '@tonearm/runtime/react';
import { type ReactNode, StrictMode, useActionState } from 'react';
import { createRoot } from 'react-dom/client';
import { api, logIn, logOut, token } from './api.ts';
import { Cards, Search } from './cards.tsx';

function Login(): ReactNode {
  const [failure, action] = useActionState(
    (_last: string | undefined, form: FormData) => logIn(form),
    undefined,
  );
  return (
    <>
      <h1>Board</h1>
      <p>Your first login creates your account.</p>
      <form action={action}>
        <input name="user" aria-label="Name" placeholder="Name" required />
        <input
          name="password"
          aria-label="Password"
          placeholder="Password"
          type="password"
          minLength={8}
          required
        />
        <button>Log in</button>
      </form>
      <p role="alert">{failure}</p>
    </>
  );
}

function Board({ board }: { board: string }): ReactNode {
  const members = useQuery(api.members, { board });
  const invite = useMutation(api.invite);
  const remove = useMutation(api.removeMember);
  if (members.error?.code === 'UNAUTHORIZED') return <Login />;
  if (members.error?.code === 'FORBIDDEN') return <Outside board={board} retry={members.retry} />;
  return (
    <>
      <header>
        <h1>{board}</h1>
        {members.data?.map(({ user }) => (
          <button
            key={user}
            className="member"
            aria-label={`Remove ${user}`}
            onClick={() => void remove.mutate({ board, user })}
          >
            {user} ×
          </button>
        ))}
        <form action={(form) => void invite.mutate({ board, user: form.get('user') as string })}>
          <input name="user" aria-label="New member" placeholder="New member" required />
          <button>Invite</button>
        </form>
        <button onClick={logOut}>Log out</button>
      </header>
      <p role="alert">{(invite.error ?? remove.error)?.message}</p>
      <Search board={board} />
      <Cards board={board} />
    </>
  );
}

function Outside({ board, retry }: { board: string; retry: () => void }): ReactNode {
  const create = useMutation(api.createBoard);
  return (
    <>
      <header>
        <h1>{board}</h1>
        <button onClick={logOut}>Log out</button>
      </header>
      <p>You are not a member of this board. Reload the page once a member has invited you.</p>
      <button
        disabled={create.isPending}
        onClick={() => void create.mutate({ board }, { onIncluded: retry })}
      >
        Create the board
      </button>
      <p role="alert">{create.error?.message}</p>
    </>
  );
}

const board = new URLSearchParams(location.search).get('board') ?? 'launch';
createRoot(document.body.appendChild(document.createElement('main'))).render(
  <StrictMode>{token === undefined ? <Login /> : <Board board={board} />}</StrictMode>,
);
