import type { mergeOperations } from '../../contract/operations/merge.ts';
import type { Implementations } from './implementation.ts';

export const mergeImplementations: Implementations<typeof mergeOperations> = {
  startMerge: ({ input }, { admin }) => admin.merges.start(input),
  getMerge: ({ input }, { admin }) => admin.merges.status(input.replicaSet),
  listMergeConflicts: ({ input }, { admin }) => admin.merges.conflicts(input),
  resolveMergeConflicts: ({ input }, { admin }) => admin.merges.resolve(input),
};
