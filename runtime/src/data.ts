/** What tools need of the data directory of an instance that does not run. */
export { NodeDisk } from './storage/adapters/node-disk.ts';
export { markReseed } from './storage/snapshot/snapshot-switch.ts';
export {
  type DumpedBatch,
  dumpLog,
  type VerifiedData,
  type VerifiedFile,
  verifyData,
} from './storage/wal/replica-log-verify.ts';
