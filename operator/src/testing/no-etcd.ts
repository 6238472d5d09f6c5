import { type EtcdAdmin, EtcdError } from '../ports/etcd-admin.ts';

/** For tests of clusters without a managed etcd. */
export const NO_ETCD: EtcdAdmin = {
  status: async () => undefined,
  perform: async () => {
    throw new EtcdError('there is no etcd');
  },
};
