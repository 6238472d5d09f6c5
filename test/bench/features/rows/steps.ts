/** Transactions across keys, and what other calls cost in a vshard group that has steps. */
import { payments } from '../app/store.ts';
import { idOf, times } from '../data.ts';
import { ADDS_BALANCE, crudCalls, functionCalls } from '../operations.ts';
import type { Measure, Row } from '../row.ts';
import { inClient, inClientCrud, through } from '../transports.ts';

const PAIRS = 900;

function withSteps(measure: Measure): Measure {
  return async (systems, resources) => {
    await (await systems.bed()).enableSteps();
    return measure(systems, resources);
  };
}

/** Pays from accounts of the first replica set to other accounts on the given one. */
function payingTo(set: number): Measure {
  const measure = through(({ cluster, client }) => {
    const ids = Map.groupBy(
      times(5 * PAIRS, (at) => idOf(at)),
      (id) => cluster.setOf(id),
    );
    const [payers = [], payees = []] = [ids.get(0), ids.get(set)?.slice(PAIRS)];
    const role = client.role<typeof payments>(payments.name);
    return (at: number) => role.pay({ id: payers[at % PAIRS] ?? '', to: payees[at % PAIRS] ?? '' });
  });
  const effect = { ...ADDS_BALANCE, amount: 2 };
  return withSteps(measure({ effect, run: (pay, at) => pay(at).then(() => true) }));
}

export const stepRows: readonly Row[] = [
  {
    name: 'steps-call-same',
    about: 'tx.call to a key on the same replica set',
    measure: payingTo(0),
    baseline: 'fn-update',
  },
  {
    name: 'steps-call-other',
    about: 'tx.call to another replica set',
    measure: payingTo(1),
    baseline: 'fn-update',
  },
  {
    name: 'steps-fn-update',
    about: 'a mutation without tx.call, in a group with steps',
    measure: withSteps(inClient(functionCalls.update)),
    baseline: 'fn-update',
  },
  {
    name: 'steps-crud-get',
    about: 'a crud get in a group with steps',
    measure: withSteps(inClientCrud(crudCalls.get)),
    baseline: 'crud-get',
  },
  {
    name: 'steps-crud-update',
    about: 'a crud update in a group with steps',
    measure: withSteps(inClientCrud(crudCalls.update)),
    baseline: 'crud-update',
  },
];
