/** `nexaclient/local`: a private node that ends with the process that started it. */

import { NexaError } from './api';

export interface LocalNodeOptions {
  /** The data directory, which is kept. By default a temporary one, which is removed. */
  directory?: string;
  /** By default a free port. */
  port?: number;
  /** By default the first of: NEXADB_BIN, the package nexadb-server, `nexadb` on the PATH. */
  binary?: string;
  /** The time limit of the start; 60,000 by default. */
  timeoutMS?: number;
  /** Flags of `nexadb serve`, as in `{ maxFrame: '1MiB' }`; `true` for a flag without a value. */
  settings?: Record<string, string | number | true | undefined>;
}

export interface LocalNode {
  /** The connection string. */
  readonly url: string;
  /** The address of the HTTP gateway, which the setting `httpPort: 0` enables. */
  readonly httpUrl: string | undefined;
  readonly port: number;
  readonly directory: string;
  readonly pid: number;
  /** The node's output, up to its last MiB. */
  readonly log: string;
  /** Ends the node and removes temporary data. */
  stop(): Promise<void>;
}

/** A local node could not be found, started or stopped. */
export class LocalNodeError extends NexaError {}

/** Starts a node on 127.0.0.1, and resolves when it accepts connections. */
export function startNode(options?: LocalNodeOptions): Promise<LocalNode>;

/** Returns the absolute path of the binary that `startNode` would run. */
export function findBinary(binary?: string): string;
