// The parts of the HTTP API's responses that the dashboard reads.

interface Peer {
  id: number;
  answered: boolean;
  lag: number;
  last_contact_ms: number;
  snapshot_bytes_sent?: number;
  snapshot_bytes_total?: number;
}

interface Comparison {
  index: number;
  verdict: 'equal' | 'outvoted' | 'split' | 'incomplete';
  differing: number[];
  absent: number[];
  copies?: number[];
  age_ms: number;
}

interface Status {
  id: number;
  role: string;
  member: boolean;
  waiting_for?: string;
  leader: number;
  leader_ms?: number;
  elected_in_ms?: number;
  voters_reached: number;
  voters_needed: number;
  silent: number[];
  commit: number;
  applied: number;
  keys: number;
  keys_with_ttl: number;
  pinned_keys?: number;
  bytes: number;
  bytes_max: number;
  unevictable_bytes?: number;
  max_data: number;
  full: boolean;
  peers: Peer[];
  connections: {id: number; connected: boolean; last_error?: string}[];
  storage: string;
  healing?: string;
  comparison?: Comparison;
  files_unusable: boolean;
  certificate?: {name: string; expires_at: number};
  version: string;
  cluster_version: number;
  version_waits_for?: string;
}

interface Member {
  id: number;
  http: string;
  role: string;
  health?: string;
  applied?: number;
  sync_us?: number;
  apply_delay_us?: number;
  max_version?: number;
  hold_version?: number;
}

interface Item {
  key?: string;
  key_base64?: string;
  ttl?: number;
  pin?: boolean;
}

/** An item of a list with `keys=true&sizes=true`. */
interface SizedItem extends Item {
  size: number;
}

/** An item of a list with values. */
interface FullItem extends Item {
  value?: string;
  value_base64?: string;
  change_index: number;
  version: number;
}

interface Page<T> {
  items: T[];
  next?: string;
}

/** A list with `count=true&sizes=true`. */
interface Count {
  count: number;
  bytes: number;
  keys_with_ttl: number;
  next?: string;
}
