/**
 * The amount by which a replica set's leader term is raised when the replica set is restored from a backup.
 *
 * The lost instances may have reached higher terms than the backup shows. Routers and the state provider remember those
 * terms, and the restored leader's term must exceed them.
 *
 * Where each new leader raises the term by 1, the step covers a billion leader changes since the backup. In the
 * failover modes `disabled` and `eventual`, a term includes a 20-bit hash of the leader's UUID, so each new leader
 * raises it by about 2^20. There the step covers about a thousand leader changes.
 */
export const RESTORE_TERM_STEP = 1_000_000_000;
