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

interface Problem {
  code: string;
  severity: 'critical' | 'error' | 'warning' | 'notice';
  node?: number;
  message: string;
  detail?: string;
  remedy: string;
}

interface Status {
  problems: Problem[];
  id: number;
  role: string;
  member: boolean;
  leader: number;
  leader_ms?: number;
  elected_in_ms?: number;
  voters_reached: number;
  voters_needed: number;
  silent: number[];
  commit: number;
  applied: number;
  keys: number;
  bytes: number;
  bytes_max: number;
  unevictable_bytes?: number;
  peers: Peer[];
  connections: {id: number; connected: boolean; last_error?: string}[];
  comparison?: Comparison;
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
