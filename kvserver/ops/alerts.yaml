# Alerts for Prometheus, which scrapes /metrics of every node as the job "kvserver".
groups:
  - name: kvserver
    rules:
      - alert: KvserverNodeDown
        expr: up{job="kvserver"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer; a cluster of three bears one such node"}
      - alert: KvserverNoTargets  # A node that has left service discovery is not reported as down.
        expr: absent(up{job="kvserver"})
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Prometheus knows no node in the job kvserver; check that the nodes run, and the job's name and targets"}
      - alert: KvserverNoLeader
        expr: raft_leader_id == 0
        for: 10s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} knows no leader; its log says which nodes it cannot reach"}
      - alert: KvserverManyElections  # A rolling restart causes about one for each node.
        expr: max by (job) (changes(raft_term[15m])) > 7
        labels: {severity: warning}
        annotations: {summary: "The nodes hold elections again and again; check the hosts' load, their disks and the network"}
      - alert: KvserverNodeFailed
        expr: raft_failed == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot go on; its log says why"}
      - alert: KvserverNodeRestarts  # A node that fails exits too soon to be scraped as failed.
        expr: resets(kv_uptime_seconds[15m]) > 2
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} exits again and again; its log says why"}
      - alert: KvserverDataWasDamaged
        expr: raft_healing == 1 or increase(raft_healings_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has found its data damaged; its log says where. Check its disk and memory"}
      - alert: KvserverHealingStalls
        expr: raft_healing == 1
        for: 30m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} still refuses requests; its /readyz says what it waits for"}
      - alert: KvserverReplicasDiffer
        expr: max by (job) (raft_comparison_verdict{verdict="split"}) == 1
        labels: {severity: critical}
        annotations: {summary: "The nodes have different data and no majority agrees; name the right one with POST /v1/cluster/trust"}
      - alert: KvserverMemberNotCompared  # Longer than two comparisons by default.
        expr: max by (job, peer) (raft_comparison_absent) == 1
        for: 3h
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.peer }} gives no digest, so its data is not compared with the others'"}
      - alert: KvserverMemberCannotServe
        expr: max by (job, peer) (raft_member_health{state=~"silent|healing|restoring|storage_full"}) == 1
        for: 10m
        labels: {severity: critical}
        annotations: {summary: "Node {{ $labels.peer }} is silent, lacks space or has no usable data; /v1/cluster says which"}
      - alert: KvserverMemberSlow
        expr: max by (job, peer) (avg_over_time(raft_member_health{state="slow"}[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The disk or the store of node {{ $labels.peer }} is much slower than those of a majority"}
      - alert: KvserverNotCompared
        expr: raft_comparison_verdict{verdict="incomplete"} == 1 or increase(raft_comparisons_total[12h]) == 0
        for: 12h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has seen no complete comparison of the replicas for half a day or more"}
      - alert: KvserverDiskFills
        expr: kv_disk_free_bytes < 2^30
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has less than 1 GiB of free disk space, and needs 256 MiB to write; delete keys or enlarge the disk"}
      - alert: KvserverDiskFull
        expr: raft_storage_full == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has too little space or too few descriptors"}
      - alert: KvserverMemoryFull
        expr: sum by (job) (rate(kv_http_requests_total{status="507"}[5m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Writes are refused: nothing may be evicted, or the disks of a majority are full"}
      - alert: KvserverCacheFull
        expr: max by (job) (kv_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The cache is at its limit and no key may be evicted; give keys a ttl, pin fewer keys, or raise --max-data"}
      - alert: KvserverLimitsDiffer
        expr: kv_own_data_limit_bytes != kv_data_limit_bytes
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has another --max-data than the leader, so the limit changes with the leader"}
      - alert: KvserverCertificateExpires  # An automatic renewal is usually due 30 days before the end.
        expr: (kv_certificate_end_seconds > 0) - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "A certificate in the chain of {{ $labels.instance }} expires within 14 days; kvctl status says which, and what to do"}
      - alert: KvserverCannotRestart
        expr: kv_files_unusable == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot use a changed or missing file, and its next start would fail; its log says which"}
      - alert: KvserverSnapshotsFail
        expr: raft_snapshot_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot write a snapshot, so its Raft log may grow and peers cannot catch up; its log says why"}
      - alert: KvserverPeerLags
        expr: raft_peer_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.peer }} is {{ $value }} entries behind the leader"}
      - alert: KvserverPeerTakesNoEntries  # Such a peer has no raft_peer_lag_entries.
        expr: raft_peer_answered == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Node {{ $labels.peer }} has taken no entries from this leader; it is down, or still receives a snapshot"}
      - alert: KvserverSlowDisk  # A third of the default election timeout.
        expr: histogram_quantile(0.99, rate(raft_sync_seconds_bucket[5m])) > 0.16
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} needs {{ $value }} s to sync its log, which may cost it its leadership"}
      - alert: KvserverWatchersFallBehind
        expr: rate(kv_watch_overflows_total[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Watchers of {{ $labels.instance }} fall behind; a longer --watch-history helps"}
