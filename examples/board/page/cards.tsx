import type { LocalResults } from '@tonearm/runtime/browser';
import { skip, useList, useMutation, useQuery } from '@tonearm/runtime/react';
import { type ReactNode, useState } from 'react';
import { api } from './api.ts';

type Card = Awaited<ReturnType<typeof api.addCard>>;

const COLUMNS = ['todo', 'doing', 'done'] as const;
const TITLES = { todo: 'To do', doing: 'Doing', done: 'Done' };
/** A change stays on the page while the client retries it, so the timeout should outlast a failover. */
const timeoutMs = 60_000;

/** The page chooses the ID, so that a card can be moved before the server has it. IDs sort by their time. */
const newId = (): string => `${Date.now()}-${Math.random().toString(36).slice(2)}`;

function changeCards(local: LocalResults, change: (rows: readonly Card[]) => Card[]): void {
  local.update(api.cards, (page) => ({ ...page, rows: change(page.rows) }));
}

export function Cards({ board }: { board: string }): ReactNode {
  // All columns come from one list, so a moving card is always in exactly one of them.
  const cards = useList(api.cards, { board }, { pageSize: 10 });
  const add = useMutation(api.addCard, {
    timeoutMs,
    optimistic: (local, card) =>
      changeCards(local, (rows) => [{ ...card, column: 'todo', moves: 0 }, ...rows]),
  });
  const move = useMutation(api.moveCard, {
    timeoutMs,
    optimistic: (local, { id, column }) =>
      changeCards(local, (rows) =>
        rows.map((card) => (card.id === id ? { ...card, column, moves: card.moves + 1 } : card)),
      ),
  });
  const remove = useMutation(api.deleteCard, {
    timeoutMs,
    optimistic: (local, { id }) =>
      changeCards(local, (rows) => rows.filter((card) => card.id !== id)),
  });
  const isSaving = add.isPending || move.isPending || remove.isPending;

  const show = ({ id, title, column, moves }: Card): ReactNode => (
    <article key={id} aria-label={title}>
      <h3>{title}</h3>
      <small>Moves: {moves}</small>
      {COLUMNS.filter((other) => other !== column).map((other) => (
        <button key={other} onClick={() => void move.mutate({ board, id, column: other })}>
          {TITLES[other]}
        </button>
      ))}
      <button onClick={() => void remove.mutate({ board, id })}>Delete</button>
    </article>
  );

  return (
    <>
      <form
        action={(form) =>
          void add.mutate({ board, id: newId(), title: form.get('title') as string })
        }
      >
        <input name="title" aria-label="New card" placeholder="New card" required />
        <button>Add</button>
        <small role="status">{cards.isStale ? 'Reconnecting…' : isSaving && 'Saving…'}</small>
      </form>
      <p role="alert">{(cards.error ?? add.error ?? move.error ?? remove.error)?.message}</p>
      <div className="columns">
        {COLUMNS.map((column) => (
          <section key={column} aria-label={TITLES[column]}>
            <h2>{TITLES[column]}</h2>
            {cards.rows.filter((card) => card.column === column).map(show)}
          </section>
        ))}
      </div>
      {cards.hasMore && (
        <button disabled={cards.isLoading} onClick={cards.loadMore}>
          Load older cards
        </button>
      )}
    </>
  );
}

export function Search({ board }: { board: string }): ReactNode {
  const [text, setText] = useState('');
  const { data } = useQuery(api.search, text === '' ? skip : { board, text }, {
    keepPrevious: true,
  });
  const matches = data?.map(({ title, column }) => `${title} (${TITLES[column]})`).join(', ');
  return (
    <search>
      <input
        type="search"
        aria-label="Search"
        placeholder="Search"
        value={text}
        onChange={(event) => setText(event.target.value)}
      />
      <small>{matches === '' ? 'No card matches.' : matches}</small>
    </search>
  );
}
