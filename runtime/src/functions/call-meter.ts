/** Counts the work of one run of a function. `tx` reports to it before each operation and each batch of a scan. */
export class CallMeter {
  operations = 0;
  scannedRows = 0;
  readBytes = 0;

  beforeOperation(): void {
    this.operations++;
  }

  /** Counts the rows that a scan has looked at, whether or not they matched, and the bytes of those it returns. */
  scanned(rows: number, bytes: number): void {
    this.readBytes += bytes;
    this.scannedRows += rows;
  }
}
