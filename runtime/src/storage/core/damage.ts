/** Tells damaged data from the failures that a new copy would not cure, such as a full disk or too little memory. */
import { ClusterError } from '../../foundation/errors.ts';

/** A recovery that ends with this error makes the instance rebuild its copy. The message needs no advice. */
export class DamageError extends ClusterError {
  constructor(options: ConstructorParameters<typeof ClusterError>[1]) {
    super('STORAGE_FAILED', options);
  }
}
