/**
 * Runs the suites whose instances live in the test's own process. Each starts its own instances, and they share only the
 * loaded runtime, which takes longer to import than most of them take to run. They must leave no global state behind.
 */
import './in-process/call-path.ts';
import './in-process/changed-fields.ts';
import './in-process/database-users.ts';
import './in-process/declaration-pairs.ts';
import './in-process/disk-space.ts';
import './in-process/field-types.ts';
import './in-process/graphql-api.ts';
import './in-process/instance-folder.ts';
import './in-process/openapi-compatibility.ts';
import './in-process/repair-buckets.ts';
import './in-process/roles.ts';
import './in-process/schema.ts';
import './in-process/snapshot.ts';
import './in-process/start-instance.ts';
import './in-process/support-commands.ts';
