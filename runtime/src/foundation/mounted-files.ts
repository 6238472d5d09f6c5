/** The files that others provide, and an instance only reads: its settings, Secrets and the Web UI. */
export interface MountedFiles {
  /** Reads a small file. If it is missing, the error has the code `ENOENT`. */
  read(file: string): Uint8Array;
  /** Reads a file as `read` does, without blocking. */
  load(file: string): Promise<Uint8Array>;
  kindOf(path: string): 'file' | 'folder' | undefined;
  list(folder: string): readonly string[];
  /** Expands a leading `~` to the home directory. */
  expandHome(path: string): string;
}
