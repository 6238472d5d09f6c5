import { runCluster } from '@tonearm/runtime';
import { api } from './roles/api.ts';
import { storage } from './roles/storage.ts';

await runCluster({
  appName: '{{ .Name }}',
  roles: [storage, api],
  options: {
    // A function that is called for reading may be retried, so it must not write.
    callro_writes: false,
    // Anonymous callers get a reference to the log instead of the message of an unexpected error.
    expose_errors: false,
  },
});
