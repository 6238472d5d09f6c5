/** Stores the boards. No function checks who calls it, because the guard in `web.ts` does. */
import { AppError, defineRole, defineSpace, mutation, query } from '@tonearm/runtime/role';
import { z } from 'zod';

export const name = z.string().regex(/^[a-z0-9-]{1,40}$/, 'must have 1 to 40 of a-z, 0-9 and "-"');
const column = z.enum(['todo', 'doing', 'done']);

export const members = defineSpace({
  name: 'member',
  fields: { board: 'string', user: 'string' },
  primaryKey: ['board', 'user'],
  shardingKey: ['board'],
});

const cards = defineSpace({
  name: 'card',
  fields: {
    board: 'string',
    id: 'string',
    title: 'string',
    column: { type: 'string', schema: column },
    moves: 'unsigned',
  },
  primaryKey: ['board', 'id'],
  shardingKey: ['board'],
});

const ofBoard = z.object({ board: name });
const ofMember = ofBoard.extend({ user: name });
const ofCard = ofBoard.extend({ id: name });
const MATCHES_MAX = 10;

export const boards = defineRole({
  name: 'app.roles.boards',
  spaces: [members, cards],
  functions: {
    createBoard: mutation({
      input: ofMember,
      by: 'board',
      run(tx, member) {
        if (tx(members).count() > 0)
          throw new AppError('NAME_TAKEN', { status: 409, message: 'This board exists already.' });
        tx(members).insert(member);
      },
    }),
    members: query({ input: ofBoard, by: 'board', run: (tx) => tx(members).select() }),
    invite: mutation({
      input: ofMember,
      by: 'board',
      run: (tx, member) => tx(members).replace(member),
    }),
    removeMember: mutation({
      input: ofMember,
      by: 'board',
      run(tx, { board, user }) {
        tx(members).delete([board, user]);
        // Anybody could create a board without members again, and would get its cards.
        if (tx(members).count() === 0)
          throw new AppError('LAST_MEMBER', { status: 409, message: 'A board needs a member.' });
      },
    }),

    cards: query({
      input: ofBoard.extend({ first: z.int().min(1).max(1000) }),
      by: 'board',
      run: (tx, { first }) => tx(cards).page([], { first, order: 'desc' }),
    }),
    search: query({
      input: ofBoard.extend({ text: z.string().toLowerCase() }),
      by: 'board',
      run: (tx, { text }) =>
        tx(cards)
          .select()
          .filter(({ title }) => title.toLowerCase().includes(text))
          .slice(0, MATCHES_MAX),
    }),
    addCard: mutation({
      input: ofCard.extend({ title: z.string().min(1).max(200) }),
      by: 'board',
      run: (tx, card) => tx(cards).insert({ ...card, column: 'todo', moves: 0 }),
    }),
    moveCard: mutation({
      input: ofCard.extend({ column }),
      by: 'board',
      run: (tx, { board, id, column }) =>
        tx(cards).update(
          [board, id],
          [
            ['=', 'column', column],
            ['+', 'moves', 1],
          ],
        ),
    }),
    deleteCard: mutation({
      input: ofCard,
      by: 'board',
      run: (tx, { board, id }) => tx(cards).delete([board, id]),
    }),
  },
});
