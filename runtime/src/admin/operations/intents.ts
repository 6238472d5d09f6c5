import type { intentOperations } from '../../contract/operations/intents.ts';
import type { Implementations } from './implementation.ts';

export const intentImplementations: Implementations<typeof intentOperations> = {
  listIntents: ({ input }, { intents }) => intents.list(input.bucket),
  settleIntent: ({ input }, { intents }) => intents.settle(input),
};
