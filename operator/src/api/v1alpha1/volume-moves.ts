/** The status of volumes that are replaced because they no longer match the spec. */
import { z } from 'zod';

const moveSchema = z.object({
  name: z.string().max(63).describe('The ReplicaSet, or the StatefulSet of the managed etcd.'),
  phase: z
    .enum(['Moving', 'Finishing'])
    .describe('In phase Finishing, the temporary members are being removed.'),
  temporaryMembers: z
    .array(z.string().max(63))
    .max(2)
    .describe('The pods that run in addition to replicas.'),
  since: z.string().max(40).meta({ format: 'date-time', description: 'When the move began.' }),
});

export const volumeMovesSchema = z
  .array(moveSchema)
  .max(1024)
  .meta({
    description: 'The replica sets whose volumes are being replaced to match the spec.',
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['name'],
  });

export const declaredSizesSchema = z
  .array(
    z.object({
      pvcUid: z.string().max(36).describe('The UID of the PVC.'),
      size: z.string().max(32).describe('The last volume.size that it matched.'),
    }),
  )
  .max(64)
  .describe('With volume.maxSize, distinguishes a lowered volume.size from automatic growth.');

export type VolumeMove = z.output<typeof moveSchema>;
