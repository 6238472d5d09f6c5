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
    // An instance serves nothing else while a function runs, so one that takes over a second is rolled back.
    function_time_limit: 1,
  },
});
