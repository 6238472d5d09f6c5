/** A role whose job notes its number in each row of a round. Some rows call a step, which spreads a job over many batches. */
import {
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  query,
  queryAll,
} from '@tonearm/runtime/role';
import { z } from 'zod';

export const CENSUS_JOB = 'count-residents';

const residents = defineSpace({
  name: 'resident',
  fields: { house: 'string', id: 'unsigned', round: 'unsigned', visits: 'string' },
  primaryKey: ['house', 'id'],
  shardingKey: ['house'],
});

/** It is a disk space, whose total must survive the restarts and moves that the job meets. */
const forms = defineSpace({
  name: 'census_form',
  engine: 'disk',
  fields: { house: 'string', id: 'unsigned', walk: 'unsigned' },
  primaryKey: ['house', 'id'],
  shardingKey: ['house'],
  totals: { perWalk: { by: ['house', 'walk'], sum: ['id'] } },
});

const neighbours = query({
  input: z.string(),
  by: (house) => house,
  run: (tx) => tx(residents).count(),
});

function censusOf(hasSteps: boolean) {
  const count = mutationJob({
    name: CENSUS_JOB,
    forEach: residents,
    input: z.object({ round: z.int(), walk: z.int() }),
    run(tx, row, { round, walk }) {
      if (row.round !== round) return;
      if (hasSteps && row.id === 1) tx.call(neighbours, `next to ${row.house}`);
      tx(residents).replace({ ...row, visits: `${row.visits} ${walk}` });
      tx(forms).replace({ house: row.house, id: row.id, walk });
    },
  });
  return defineRole({
    name: 'census',
    spaces: [residents, forms],
    ...(hasSteps && { steps: { neighbours } }),
    jobs: [count],
    functions: {
      settle: mutation({
        input: z.object({ house: z.string(), round: z.int() }),
        by: 'house',
        run(tx, { house, round }) {
          for (const id of [0, 1, 2]) tx(residents).replace({ house, id, round, visits: '' });
        },
      }),
      residents: queryAll({ run: (tx) => tx(residents).select(), merge: (parts) => parts.flat() }),
    },
  });
}

export const census = censusOf(true);
/** Mode `eventual` rejects steps. */
export const censusWithoutSteps = censusOf(false);
