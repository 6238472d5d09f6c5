/**
 * `in-sync.json` holds the newest appointment (term, leader and in-sync set) that this instance knows for its replica
 * set. If the state provider loses its data, the coordinator uses the members' copies to decide which instances may
 * lead.
 */
import { type Appointment, appointmentSchema } from '../../contract/provider-records.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { DamageError } from '../../storage/core/damage.ts';
import type { Disk } from '../../storage/disk.ts';

const FILE = 'in-sync.json';

export class InSyncFile {
  readonly #disk: Disk;
  readonly #writes = new Exclusive();
  #last: Appointment | undefined;

  private constructor(disk: Disk, last: Appointment | undefined) {
    this.#disk = disk;
    this.#last = last;
  }

  static async open(disk: Disk): Promise<InSyncFile> {
    const bytes = await disk.read(FILE);
    if (bytes === undefined) return new InSyncFile(disk, undefined);
    try {
      const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
      return new InSyncFile(disk, appointmentSchema.parse(value));
    } catch (cause) {
      throw new DamageError({ cause, message: `${FILE} cannot be read.` });
    }
  }

  get last(): Appointment | undefined {
    return this.#last;
  }

  /** Stores the appointment durably before it resolves. An appointment of a lower term is ignored. */
  store(appointment: Appointment): Promise<void> {
    return this.#writes.run(async () => {
      if (this.#last !== undefined && this.#last.term > appointment.term) return;
      const bytes = new TextEncoder().encode(JSON.stringify(appointment));
      await this.#disk.writeAtomic(FILE, bytes);
      this.#last = appointment;
    });
  }
}
