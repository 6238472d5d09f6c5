/** The stream that `mirror.ts` consumes. It is a role of its own, so that a shop without a mirror collects no backlog. */
import { defineRole, stream } from '@tonearm/runtime/role';
import { customers, orders, wallets } from '../roles/spaces.ts';

export const mirror = defineRole({
  name: 'app.roles.mirror',
  dependencies: ['app.roles.shop'],
  streams: [stream({ name: 'mirror', spaces: [customers, wallets, orders] })],
});
