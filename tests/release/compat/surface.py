#!/usr/bin/env -S python3 -B
"""surface.py KVSERVER: does this binary still offer what the last release offered?

Checks the release's flags, exit codes, routes, parameters, headers, reply fields and metrics with
real requests to a small cluster on 127.0.0.1. Additions never fail a check. Every check passes with
the release's own binary. Only the checks that breaks.py lists may fail.
"""
import base64
import glob
import json
import os
import pathlib
import re
import shutil
import socket
import sys
import tempfile
import threading
import time

from breaks import Trial
from releases import FIXTURES, unpack
from rig.checks import expect, wait_for
from rig.node import Node, bearer, nodes_at, path_of, wait_ready, wait_voters
from rig.ports import HOST, take_ports
from rig.process import scratch

# A long election timeout: on a busy machine the leader must stay the leader.
CALM = ["--election-timeout=5s"]

# name: (default, a value that is taken)
FLAGS = {
    "http": ("127.0.0.1:6000", "127.0.0.1:24898"),
    "raft": ("127.0.0.1:7000", "127.0.0.1:24899"),
    "node": ("", None),
    "data": ("", "elsewhere"),
    "bootstrap": ("false", "true"),
    "join": ("", "wait"),
    "join-timeout": ("30s", "1m"),
    "store": ("", "rocksdb"),
    "dev": ("false", "true"),
    "insecure": ("false", "true"),
    "advertise-http": ("", "127.0.0.1:24898"),
    "advertise-raft": ("", "127.0.0.1:24899"),
    "max-value": ("1MiB", "4MiB"),
    "snapshot-log-bytes": ("64MiB", "4KiB"),
    "log-cache-bytes": ("32MiB", "64KiB"),
    "watch-history": ("16MiB", "1GiB"),
    "election-timeout": ("500ms", "2s"),
    "heartbeat": ("50ms", "10ms"),
    "log-format": ("text", "json"),
    "log-level": ("info", "raft=debug,net=info,storage=error,server=info,http=warning,info"),
    "config": ("", None),
    "restore": ("", None),
    "join-token-file": ("", None),
    "token-file": ("", "tokens"),
    "tls-cert": ("", None),
    "tls-key": ("", None),
    "tls-ca": ("", None),
    "allow-host": ("", "a.example,b.example"),
    "idle-timeout": ("75s", "5m"),
    "max-data": ("", "1GiB"),
    "send-to-all": ("false", "true"),
    "compare-every": ("1h", "0"),
    "default-ttl": ("0", "1h30m"),
    "hold-version": ("", "4"),
    "priority": ("1", "1000"),
    "members": ("", "1=127.0.0.1:7000, 2=127.0.0.1:24899"),
    "io-threads": ("", "64"),
    "http-cert": ("", None),
    "http-key": ("", None),
    "join-ca": ("", None),
    "keep-slow-leader": ("false", "true"),
    "keep-ttls": ("false", "false"),
    "snapshot-log-percent": ("", "25"),
}

# Other ways to write the values of flags.
SPELLINGS = [
    *(f"--default-ttl={value}" for value in ("60", "0.5", "1.5h", "5 min", "7d", "2w")),
    *(f"--max-data={value}" for value in ("512Mi", "1g", "1.5 GiB", "500MB", "512B")),
    *(f"--send-to-all={value}" for value in ("yes", "ON", "1", "no", "off", "0")),
    "--join=http://127.0.0.1:24898, 127.0.0.1:24899",
    "--store=RocksDB",
    "--priority=0",
    "--io-threads=0",
    "--hold-version=5",
    "--compare-every=1s",
    "--election-timeout=1m",
    "--allow-host=a.example,",
    "--log-level=http=error,info",
]

METRICS = {
    "gauge": """kv_build_info{version} kv_uptime_seconds kv_keys kv_stored_bytes kv_watchers
        raft_term raft_role{role} raft_leader_id raft_is_member raft_commit_index raft_applied_index
        raft_first_index raft_last_index raft_pending_proposals raft_pending_reads
        raft_leader_contact_seconds raft_failed raft_storage_full raft_peer_lag_entries{peer}
        raft_peer_round_trip_seconds{peer} raft_peer_contact_seconds{peer} raft_peer_connected{peer}
        kv_http_connections kv_http_body_bytes_inflight kv_data_limit_bytes kv_keys_with_ttl
        kv_certificate_end_seconds kv_own_data_limit_bytes kv_full kv_oldest_session_seconds
        kv_cluster_version kv_max_version kv_member_max_version{peer} raft_healing
        raft_comparison_age_seconds raft_comparison_verdict{verdict} raft_comparison_absent{peer}
        raft_member_health{peer,state} raft_member_applied_index{peer}
        raft_member_sync_seconds{peer} raft_member_apply_delay_seconds{peer}
        process_resident_memory_bytes process_virtual_memory_bytes process_open_fds process_max_fds
        process_threads process_start_time_seconds raft_peer_answered{peer} kv_files_unusable
        raft_peer_snapshot_failed{peer} kv_disk_free_bytes raft_snapshot_failing
        raft_cluster_version{part} raft_version_held_back
        raft_member_accepted_version{peer,part} kv_pinned_keys kv_pinned_bytes
        kv_unevictable_bytes""",
    "counter": """kv_watch_overflows_total raft_proposals_total{result} raft_elections_started_total
        raft_elections_won_total raft_snapshots_taken_total raft_snapshots_sent_total
        raft_snapshots_installed_total raft_absurd_terms_total raft_connections_refused_total
        raft_frames_rejected_total raft_bytes_sent_total raft_bytes_received_total
        kv_http_requests_total{route,status} kv_http_connections_accepted_total
        kv_http_connections_closed_total{reason} kv_http_bytes_received_total
        kv_http_bytes_sent_total kv_expired_total kv_evicted_total kv_hits_total kv_misses_total
        raft_comparisons_total raft_healings_total process_cpu_seconds_total kv_writes_total""",
    "histogram": "raft_propose_seconds raft_apply_seconds raft_sync_seconds raft_batch_entries",
}

# route: fields of its JSON on the leader; a.b is b in a, or in each of a.
FIELDS = {
    "POST /v1/cluster/compare?timeout=50s": "index verdict differing absent bytes age_ms",
    "GET /v1/status": """id cluster instance role member term leader commit applied first_index
        last_index pending_writes pending_reads keys bytes peers.id peers.match peers.lag
        peers.last_contact_ms peers.round_trip_us connections.id connections.raft
        connections.connected storage disk.free_bytes disk.writes_paused version uptime_seconds
        leader_ms elected_in_ms voters_reached voters_needed bytes_max max_data keys_with_ttl silent
        full cluster_version max_version comparison.index comparison.verdict comparison.differing
        comparison.absent comparison.bytes comparison.age_ms files_unusable peers.answered
        snapshot_failing pinned_keys pinned_bytes unevictable_bytes""",
    "GET /v1/cluster": """cluster term leader membership_index members.id members.raft members.http
        members.role members.instance members.match members.lag members.last_contact_ms
        cluster_version members.max_version members.health members.applied members.sync_us
        members.apply_delay_us members.answered""",
    "GET /v1/cluster/leader": "id http",
    "POST /v1/cluster/join": "cluster raft",
    "GET /v1/kv?prefix=list/&limit=2": """index count next items.key items.value items.create_index
        items.change_index items.version""",
    "GET /v1/kv/absent": "type title status detail code retryable applied",
    "PUT /v1/kv/list/1?cas=0": "code current_index",
    "GET /openapi.json": """openapi paths components.schemas.List components.schemas.Deleted
        components.schemas.Batch components.schemas.Results components.schemas.Status
        components.schemas.Cluster components.schemas.Leader components.schemas.Transfer
        components.schemas.Member components.schemas.Members components.schemas.Comparison
        components.securitySchemes components.schemas.Trust
        components.schemas.List.properties.prefixes components.schemas.Comparison.properties.copies
        components.schemas.Status.properties.files_unusable
        components.schemas.Status.properties.certificate
        components.schemas.Status.properties.snapshot_failing""",
    "GET /v1/kv?prefix=sized&sizes=true&keys=true": "bytes keys_with_ttl items.size items.ttl",
    "GET /v1/kv?prefix=sized&sizes=true&count=true": "count bytes keys_with_ttl",
    "GET /v1/kv?delimiter=/&prefix=lis": "count items prefixes.prefix",
}

RAFT_HEADERS = """X-Raft-Index X-Raft-Term X-Raft-Node X-Raft-Leader X-Request-Id Cache-Control
    X-Content-Type-Options"""
VALUE_HEADERS = "ETag X-KV-Create-Index X-KV-Version X-KV-Consistency X-KV-Applied-Index"

# In this order, to a follower: (request, status, more). More: send (body), with_ (headers), body,
# has (in the body), headers (names, or name=value).
REQUESTS = [
    (
        "GET /set?key=p&value=a+b&timeout=9s&forward=true",
        200,
        dict(body=b"ok\n", headers="ETag " + RAFT_HEADERS),
    ),
    ("GET /get?key=p&consistency=linearizable&timeout=9s&forward=true", 200, dict(body=b"a b\n")),
    ("POST /set?key=p&value=1", 200, {}),
    ("PUT /set?key=p&value=2", 200, {}),
    ("HEAD /get?key=p", 200, {}),
    ("GET /get?key=absent", 404, dict(headers="X-KV-Applied=no")),
    ("PUT /v1/kv/a%2Fb+?cas=0&timeout=9s&forward=true", 201, dict(send=b"\0\xff", headers="ETag")),
    ("GET /v1/kv/a/b%2B", 200, dict(body=b"\0\xff", headers=VALUE_HEADERS + " " + RAFT_HEADERS)),
    ("GET /v1/kv?prefix=a/", 200, dict(has=b'"value_base64":"AP8="')),
    ("PUT /v1/kv/%FF", 201, {}),
    ("GET /v1/kv?prefix=%FF", 200, dict(has=b'"key_base64":"/w=="')),
    ("HEAD /v1/kv/p", 200, {}),
    ("GET /v1/kv/p?consistency=stale", 200, dict(headers="X-KV-Consistency=stale")),
    ("GET /v1/kv/p?index=1&wait=1s", 200, {}),
    ("GET /v1/kv/p", 304, dict(with_={"If-None-Match": "*"})),
    ("PUT /v1/kv/p", 200, dict(with_={"If-Match": "*"})),
    ("PUT /v1/kv/p", 412, dict(with_={"If-None-Match": "*"})),
    ("PUT /v1/kv/p", 412, dict(with_={"If-Match": '"1"'})),
    ("DELETE /v1/kv/p?cas=1", 412, {}),
    ("PUT /v1/kv/p?forward=false", 307, dict(headers="Location")),
    ("GET /get?key=p&forward=false", 307, {}),
    ("DELETE /v1/kv/p?timeout=9s&forward=true", 204, {}),
    ("DELETE /v1/kv/p", 204, {}),
    (
        "DELETE /v1/kv/p?strict=true",
        404,
        dict(has=b'"not_found"', headers="Content-Type=application/problem+json"),
    ),
    ("PUT /v1/kv/once", 201, dict(with_={"Idempotency-Key": "c:1"})),
    ("PUT /v1/kv/once?timeout=9s", 201, dict(with_={"Idempotency-Key": "c:1"})),
    (
        "PUT /v1/kv/once",
        409,
        dict(with_={"Idempotency-Key": "unknown:5"}, has=b'"session_expired"'),
    ),
    ("GET /v1/kv?prefix=list/&count=true", 200, dict(has=b'"count":3')),
    ("GET /v1/kv?prefix=list/&keys=true&reverse=true&limit=1", 200, dict(has=b'"list/3"')),
    (
        "GET /v1/kv?prefix=list/&after=6c6973742f32&consistency=linearizable"
        "&timeout=9s&forward=true",
        200,
        dict(has=b'"count":1'),
    ),
    ("HEAD /v1/kv", 200, {}),
    ("GET /v1/kv/p?consistancy=stale", 400, dict(has=b'"bad_request"')),
    ("GET /v1/kv/p?timeout=1s&timeout=1s", 400, {}),
    ("GET /nowhere", 404, {}),
    ("PATCH /v1/kv/p", 405, dict(headers="Allow", has=b'"method_not_allowed"')),
    ("OPTIONS /v1/kv/p", 204, dict(headers="Allow")),
    ("OPTIONS *", 204, dict(headers="Allow")),
    ("PUT /v1/kv/p", 415, dict(with_={"Content-Encoding": "gzip"}, has=b'"unsupported_encoding"')),
    ("PUT /v1/kv/p", 417, dict(with_={"Expect": "x"}, has=b'"expectation_failed"')),
    (
        "PUT /v1/kv/p",
        413,
        dict(with_={"Content-Length": "2000000", "Expect": "100-continue"}, has=b'"too_large"'),
    ),
    ("PUT /v1/kv/" + "k" * 4096, 201, dict(send=b"v" * 2**20)),
    ("PUT /v1/kv/" + "k" * 4097, 414, {}),
    ("GET /livez", 200, dict(has=b"[+]process ok")),
    ("GET /version", 200, dict(has=b"kvserver ")),
    ("GET /", 200, {}),
    (
        "GET /readyz",
        200,
        dict(has=b"[+]leader ok\n[+]member ok\n[+]applied ok\n[+]storage ok\n[+]serving ok\n"),
    ),
    ("GET /healthz", 200, dict(has=b"[+]process ok\n[+]leader ok")),
    ("HEAD /v1/status", 200, {}),
    ("DELETE /v1/cluster/members/99?timeout=9s", 404, {}),
    ("POST /v1/cluster/leader", 404, dict(send=b'{"to":99}')),
    ("PUT /v1/kv/list/1", 307, dict(with_={"Prefer": "redirect"})),
    ("GET /v1/kv/list/1", 307, dict(with_={"Prefer": "redirect"})),
    ("GET /version?probe=1", 200, {}),
    ("PUT /v1/kv/t?ttl=60", 201, dict(send=b"v", headers="X-KV-TTL=60 Keep-Alive")),
    ("POST /v1/kv/t?op=touch&ttl=5m", 200, dict(body=b"v")),
    ("GET /v1/kv/t", 200, dict(headers="X-KV-TTL")),
    ("POST /v1/kv/n?op=incr&by=5", 200, dict(body=b"5")),
    ("POST /v1/kv/t?op=incr", 412, {}),
    ("POST /v1/kv/posted", 201, dict(send=b"v")),
    ("GET /set?key=q&value=1&ttl=60", 200, {}),
    ("GET /del?key=q", 200, dict(body=b"ok\n")),
    ("POST /del?key=q&timeout=9s&forward=true", 200, {}),
    ("GET /v1/kv?key=n&key=absent", 200, dict(has=b"null")),
    (
        "POST /v1/batch?timeout=9s",
        200,
        dict(
            has=b'"outcome":"created"',
            send=json.dumps(
                [
                    {"op": "put", "key": "b/1", "value": "1", "ttl": 60, "cas": 0},
                    {"op": "incr", "key": "n", "by": 2},
                    {"op": "get", "key_base64": "/w=="},
                    {"op": "delete", "key": "q"},
                    {"op": "touch", "key": "t", "ttl": 60},
                ]
            ),
        ),
    ),
    (
        "POST /v1/batch",
        412,
        dict(
            has=b'"operation":1',
            send='[{"op":"get","key":"t"},{"op":"put","key":"n","value":"","cas":0}]',
        ),
    ),
    ("DELETE /v1/kv?prefix=b/", 200, dict(has=b'"deleted":1')),
    ("DELETE /v1/kv", 400, {}),
    ("GET /v1/snapshot?consistency=stale&timeout=9s", 200, dict(has=b"RAFTSNAP")),
    ("GET /ui", 200, {}),
    ("GET /v1/cluster", 200, dict(headers="ETag")),
    ("GET /v1/kv/n", 421, dict(with_={"Host": "cache.example"}, has=b'"misdirected"')),
    ("GET /v1/kv/n", 200, dict(with_={"Host": "allowed.example"})),
    ("PUT /v1/kv/n", 403, dict(with_={"Origin": "http://app.example"}, has=b'"forbidden"')),
    ("PUT /v1/kv/sized", 201, dict(with_={"X-KV-TTL": "600"}, headers="X-KV-TTL=600")),
    ("PUT /v1/kv/spelled?ttl=1h30m", 201, dict(headers="X-KV-TTL=5400")),
    ("PUT /v1/kv/spelled?ttl=7d&forward=YES", 200, dict(headers="X-KV-TTL=604800")),
    ("GET /v1/kv?prefix=list/&count", 200, dict(has=b'"count":3')),
    ("GET /v1/kv/spelled", 412, dict(with_={"If-Match": '"1"'})),
    ("PUT /v1/kv/spelled", 307, dict(with_={"Prefer": "redirect"})),
    ("PUT /v1/kv/spelled", 400, dict(with_={"Content-Range": "bytes 0-0/1"}, send=b"v")),
    ("DELETE /v1/kv/spelled", 400, dict(send=b"ignored")),
    ("PUT /v1/kv/uuid", 201, dict(with_={"Idempotency-Key": "5d2c9e81-7b63"})),
    ("PUT /v1/kv/uuid?timeout=9s", 201, dict(with_={"Idempotency-Key": '"5d2c9e81-7b63"'})),
    (
        "PUT /v1/kv/uuid?ttl=60",
        422,
        dict(with_={"Idempotency-Key": "5d2c9e81-7b63"}, has=b'"key_reused"'),
    ),
    ("POST /v1/cluster/compare?timeout=50s", 200, dict(has=b'"verdict":"equal"')),
    ("GET /v1/kv?prefix=lis&delimiter=/", 200, dict(has=b'"prefixes":[{"prefix":"list/"}]')),
    ("GET /v1/kv?prefix=list/&delimiter=/&keys=true", 200, dict(has=b'"count":3')),
    ("PUT /v1/kv/%FE::a", 201, {}),
    ("GET /v1/kv?prefix=%FE&delimiter=::", 200, dict(has=b'"prefix_base64":"/jo6"')),
    ("POST /v1/cluster/trust?timeout=50s", 404, dict(send=b'{"id":99}')),
    ("POST /v1/cluster/trust", 409, dict(send=b'{"id":2}', has=b'"conflict"')),
    ("POST /v1/batch", 400, dict(send=b'[{"op":"get","key":"a","key":"b"}]')),
    ("DELETE /v1/kv?prefix=none/", 400, dict(with_={"Idempotency-Key": "all"})),
    ("GET /v1/kv?" + "&".join(["key=a"] * 129), 400, {}),
    ("GET /readyz?allow_full=true", 200, dict(has=b"[+]storage ok\n")),
    ("GET /openapi.json", 200, dict(has=b'"allow_full"')),
    ("GET /v1/kv/absent", 404, dict(has=b'"detail":"no such key"')),
    ("GET /nowhere", 404, dict(has=b'"detail":"no such route')),
    ("PUT /v1/kv/pinned?ttl=1h&pin=true", 201, dict(send=b"1")),
    ("PUT /v1/kv/pinned?ttl=keep", 200, dict(send=b"2")),
    ("POST /v1/kv/pinned?op=touch&ttl=2h", 200, dict(body=b"2")),
    ("GET /v1/kv/pinned", 200, dict(headers="X-KV-Pin=true X-KV-TTL")),
    ("GET /v1/kv?key=pinned", 200, dict(has=b'"pin":true')),
    ("PUT /v1/kv/absent?ttl=keep", 412, {}),
    ("PUT /v1/kv/by/header?ttl=1h", 201, dict(with_={"X-KV-Pin": "true"})),
    ("GET /set?key=by/set&value=1&ttl=1h&pin=true", 200, {}),
    ("POST /v1/kv/by/incr?op=incr&ttl=1h&pin=true", 200, {}),
    (
        "POST /v1/batch",
        200,
        dict(send='[{"op":"put","key":"by/batch","value":"","ttl":3600,"pin":true}]'),
    ),
    *((f"GET /v1/kv/by/{how}", 200, dict(headers="X-KV-Pin=true"))
      for how in ("header", "set", "incr", "batch")),
    ("PUT /v1/kv/lock?cas=0&ttl=60", 201, {}),
    ("GET /v1/kv/lock", 200, dict(headers="X-KV-Pin=true")),
    ("PUT /v1/kv/page?cas=0&ttl=60&pin=false", 201, {}),
]


class Surface:
    def __init__(self, binary, folder):
        self.binary, self.folder = os.path.abspath(binary), folder
        self.nodes = nodes_at(binary, folder, take_ports(8)[0], 4)
        self.leader, self.follower, self.newcomer, self.spare = self.nodes
        self.trial = Trial("surface")
        self.check = self.trial.check

    def command(self, *words, code=0, **variables):
        done = self.leader.command(*words, **variables)
        expect(
            done.returncode == code,
            f"exit code {done.returncode}, not {code}: {done.stderr.strip()[-160:]}",
        )
        return done.stdout

    def write_file(self, name, text):
        os.makedirs(os.path.dirname(os.path.join(self.folder, name)), exist_ok=True)
        with open(
            os.open(os.path.join(self.folder, name), os.O_WRONLY | os.O_CREAT, 0o600), "w"
        ) as file:
            file.write(text)

    def flags(self):
        self.write_file("tokens", "admin " + "a" * 32 + "\n")
        self.write_file("settings", "max-value = 2MiB\n")
        printed = self.command("--print-config").splitlines()
        for name, (default, value) in FLAGS.items():
            self.check(f"default of --{name}", expect, f"{name} = {default}  # default" in printed,
                       f"not {default!r}")
        given = [f"--{name}={value}" for name, (_, value) in FLAGS.items() if value]
        for flag in given + SPELLINGS:
            self.check(flag, self.command, "--check-config", "--node=1", flag)
        self.check("the settings of docker run", self.command, "--check-config", "--node=1",
                   "--bootstrap", "--advertise-http=127.0.0.1:6001", KVSERVER_HTTP="0.0.0.0:6000",
                   KVSERVER_INSECURE="true")
        backup = FIXTURES / "b8cf9d4" / "memory.backup"
        for name, words, code in (
            ("inspect --help", ["inspect", "--help"], 0),
            ("inspect of a backup", ["inspect", f"--data={backup}"], 0),
            ("exit code 2 for replace without a member", ["replace", "--node=4", "--data=no"], 2),
        ):
            self.check(name, self.command, *words, code=code)
        os.mkfifo(os.path.join(self.folder, "pipe"))
        self.check("exit code 2 for inspect of a pipe", self.command, "inspect", "--data=pipe",
                   code=2)
        for words in (
            "--help",
            "-h",
            "--version",
            "--check-config -node=1 --bootstrap true --data= --max-value 2MiB",
        ):
            self.check(words, self.command, *words.split())
        self.check(
            "--config",
            lambda: expect(
                "max-value = 2MiB" in self.command("--print-config", "--config=settings"), "ignored"
            ),
        )
        self.check(
            "KVSERVER_NAME",
            lambda: expect(
                "max-value = 3MiB" in self.command("--print-config", KVSERVER_MAX_VALUE="3MiB"),
                "ignored",
            ),
        )
        own = ["--node=4", f"--http={self.spare.http}", f"--raft={self.spare.raft}"]
        self.check("exit code 2 for a wrong flag", self.command, "--nonsense", code=2)
        self.check("exit code 2 without data", self.command, *own, "--data=none", code=2)
        self.check(
            "exit code 73", self.command, *own, "--data=settings/below", "--bootstrap", code=73
        )
        os.mkdir(os.path.join(self.folder, "open"))
        os.chmod(os.path.join(self.folder, "open"), 0o777)
        self.check("exit code 77", self.command, *own, "--data=open", "--bootstrap", code=77)

    def request(self, line, status, send=None, with_=None, body=None, has=b"", headers="", to=None):
        reply = (to or self.follower).ask(*line.split(), send, with_)
        detail = re.search(rb'"detail":"([^"]*)', reply.body)
        expect(
            reply.status == status,
            f"{reply.status}, not {status}" + (f" ({detail[1].decode()})" if detail else ""),
        )
        expect(
            body in (None, reply.body) and has in reply.body, f"the body is {reply.body[:160]!r}"
        )
        for name, _, value in (header.partition("=") for header in headers.split()):
            expect(
                name in reply.headers and value in ("", reply.headers[name]),
                f"{name} is {reply.headers[name]}",
            )

    def field(self, document, name):
        head, _, tail = name.partition(".")
        expect(head in document, "absent")
        for part in (
            (document[head] if isinstance(document[head], list) else [document[head]])
            if tail
            else []
        ):
            self.field(part, tail)
        expect(not tail or document[head], "empty")

    def metric(self, page, kind, sample):
        name, _, labels = sample.rstrip("}").partition("{")
        expect(f"# TYPE {name} {kind}\n" in page, f"no such {kind}")
        shape = (
            "".join(f'(?=[^}}]*\\b{label}=")' for label in labels.split(",")) + "{"
            if labels
            else "[ {_]"
        )
        expect(re.search(f"^{name}{shape}", page, re.M), "no sample with these labels")

    def events(self, query, count, headers=None):
        connection = self.follower.connect()
        try:
            connection.request("GET", "/v1/watch?" + query, headers=headers or {})
            reply = connection.getresponse()
            expect(
                reply.status == 200 and "X-KV-Watch-From" in reply.headers,
                f"{reply.status}, or no X-KV-Watch-From",
            )
            return [reply.readline().decode().rstrip("\n") for _ in range(count)]
        finally:
            connection.close()

    def watches(self):
        put = int(self.leader.ask("PUT", "/v1/kv/w/1", b"v").headers["X-Raft-Index"])
        gone = int(self.leader.ask("DELETE", "/v1/kv/w/1").headers["X-Raft-Index"])
        wanted = [
            {
                "index": put,
                "key": "w/1",
                "value": "v",
                "create_index": put,
                "version": 1,
                "event": "put",
            },
            {"index": gone, "key": "w/1", "event": "delete"},
        ]

        def ndjson(at, fields):
            line = self.events(f"prefix=w/&from={put}&format=ndjson&timeout=9s", 3)[at]
            expect(fields.items() <= json.loads(line).items(), f"the line is {line}")

        def sse():
            lines = self.events("prefix=w/&format=sse", 5, {"Last-Event-ID": str(put)})
            expect(lines[:4] == [f"id: {put}", "", f"id: {gone}", "event: delete"], str(lines))
            expect(json.loads(lines[4].removeprefix("data: "))["key"] == "w/1", lines[4])

        def long_poll():
            later = threading.Timer(0.3, self.leader.ask, ["PUT", "/v1/kv/w/1", b"woken"])
            later.start()
            reply = self.follower.ask("GET", f"/v1/kv/w/1?index={gone}&wait=9s")
            later.join()
            expect(reply.body == b"woken", f"{reply.status} {reply.body[:80]!r}")

        def without_values():
            event = json.loads(self.events(f"prefix=w/&from={put}&format=ndjson&keys=true", 2)[1])
            expect(event["key"] == "w/1" and "value" not in event, f"the event is {event}")

        self.check("watch with keys=true", without_values)
        self.check("watch, ndjson: put", ndjson, 1, wanted[0])
        self.check("watch, ndjson: delete", ndjson, 2, wanted[1])
        self.check("watch, ndjson: progress", ndjson, 0,
                   {"event": "progress", "index": put - 1, "id": put - 1})
        self.check("watch, sse and Last-Event-ID", sse)
        self.check("long poll", long_poll)

    def meanings(self):
        def stored_bytes():
            def now():
                return self.leader.status()["bytes"], self.leader.metric("kv_stored_bytes")

            before = now()
            self.leader.ask("PUT", path_of(b"size"), b"123456")
            grown = [after - earlier for after, earlier in zip(now(), before)]
            expect(grown == [138] * 2, f"a key of 4 and a value of 6 bytes count {grown[0]}")

        def location():
            target = "/v1/kv/list/1?forward=false"
            found = self.follower.ask("GET", target).headers["Location"]
            expect(found == f"http://{self.leader.http}{target}", f"it is {found}")

        def buckets():
            page = self.leader.ask("GET", "/metrics").body.decode()
            for bound in (16e-6 * 2**power for power in range(21)):
                expect(f'raft_sync_seconds_bucket{{le="{bound:g}"}}' in page, f"no le={bound:g}")

        def etags():
            tag = self.follower.ask("PUT", "/v1/kv/e", b"1").headers["ETag"]
            self.request("GET /v1/kv/e", 304, with_={"If-None-Match": tag})
            tag = self.follower.ask("PUT", "/v1/kv/e", b"2", {"If-Match": tag}).headers["ETag"]
            self.request("GET /v1/kv/e", 200, body=b"2", headers=f"X-KV-Version=2 ETag={tag}")
            self.request("DELETE /v1/kv/e?cas=" + tag.strip('"'), 204)

        def weak_etags():
            tag = self.follower.ask("PUT", "/v1/kv/weak").headers["ETag"]
            self.request("PUT /v1/kv/weak", 200, with_={"If-Match": f'"1", W/{tag}'})

        def pipelined():
            write = b"POST /v1/kv/piped?op=incr&timeout=50s HTTP/1.1\r\nHost: localhost\r\n\r\n"
            read = b"GET /v1/kv/piped?timeout=50s HTTP/1.0\r\n\r\n"
            with socket.create_connection((HOST, self.follower.port), 60) as connection:
                connection.sendall(write * 3 + read)
                bodies = re.findall(rb"\r\n\r\n(\d+)", connection.makefile("rb").read())
            expect(bodies == [b"1", b"2", b"3", b"3"], f"the answers are {bodies}")

        self.check("pipelined requests keep their order", pipelined)
        self.check("a list of ETags with a weak one", weak_etags)
        self.check("bytes and kv_stored_bytes have 128 for each key", stored_bytes)
        self.check("Location names the leader", location)
        self.check("bounds of histograms", buckets)
        self.check("ETags as conditions", etags)

    def members(self):
        newcomer = self.newcomer
        three = self.nodes[:3]

        def before_joining():
            reply = newcomer.ask("GET", "/v1/kv/p?timeout=200ms")
            expect(
                (reply.status, reply.json()["code"]) == (503, "no_leader")
                and "retry_after_ms" in reply.json(),
                f"{reply.status} {reply.body[:120]!r}",
            )
            expect(newcomer.ask("GET", "/readyz").status == 503, "ready")

        def add():
            member = {"id": 3, "raft": newcomer.raft, "http": newcomer.http, "role": "voter"}
            self.request(
                "POST /v1/cluster/members?timeout=20s", 201, json.dumps(member), has=b'"id":3'
            )
            wait_voters(three)

        def replace():
            members = [{"id": n.number, "raft": n.raft, "http": n.http} for n in three]
            tag = self.follower.ask("GET", "/v1/cluster").headers["ETag"]
            self.request(
                "PUT /v1/cluster/members?timeout=9s", 204, json.dumps(members), {"If-Match": tag}
            )

        def transfer():
            self.request("POST /v1/cluster/leader?timeout=9s", 204, b'{"to":2}')
            # Until it has heard from them, a new leader takes the others for dead.
            wait_for(
                three,
                lambda: [p["match"] > 0 for p in self.follower.status()["peers"]] == [True] * 2,
                "node 2 leads",
                120,
            )

        def replace_node():
            words = ["replace", "--then-exit", "--node=3", "--data=node-3", *CALM]
            newcomer.stop()
            self.command(*words, f"--http={newcomer.http}", f"--raft={newcomer.raft}")
            expect(glob.glob("node-3/replaced-*", root_dir=self.folder), "its files are not kept")

        def priority():
            newcomer.stop()
            # It asks for the leadership after four of its election timeouts.
            wait_voters([*three[:2], newcomer.start("--priority=2", "--election-timeout=1s")])
            wait_for(
                three,
                lambda: [p["match"] > 0 for p in newcomer.status()["peers"]] == [True] * 2,
                "node 3 leads",
                120,
            )
            # With its short election timeout, a busy machine could depose it during the removal.
            newcomer.stop()
            wait_ready([*three[:2], newcomer.start(*CALM)])

        def remove():
            self.request("DELETE /v1/cluster/members/3?timeout=9s", 204)
            expect(
                newcomer.process.wait(120) == 78,
                f"the removed node ends with {newcomer.process.returncode}",
            )

        wait_for(
            [newcomer],
            lambda: newcomer.ask("GET", "/livez").status == 200,
            "the newcomer lives",
            120,
        )
        self.check("no_leader and /readyz before joining", before_joining)
        self.check(
            "503 no_leader has Retry-After",
            lambda: expect(
                "Retry-After" in newcomer.ask("GET", "/v1/kv/p?timeout=200ms").headers, "absent"
            ),
        )
        self.check("POST /v1/cluster/members", add)
        self.check("PUT /v1/cluster/members", replace)
        self.check("POST /v1/cluster/leader", transfer)
        self.check("kvserver replace --then-exit", replace_node)
        self.check("--priority", priority)
        self.check("DELETE /v1/cluster/members/ID, exit code 78", remove)

    def with_limits(self):
        """What needs a node with other flags: prefixes, a default ttl, a limit."""
        node = Node(self.binary, tempfile.mkdtemp(dir=self.folder), 4, self.spare.port)
        flags = [node.use_tokens(FIXTURES / "b8cf9d4" / "tokens"), "--default-ttl=600"]
        flags.append("--max-data=2MiB")
        ci = "ci".ljust(32, "0")
        basic = {"Authorization": "Basic " + base64.b64encode(f"any:{ci}".encode()).decode()}
        touch = {"with_": {"Idempotency-Key": "touch"}}

        def check(line, status, **more):
            self.check(f"alone: {line} is {status}", self.request, line, status, to=node, **more)

        wait_ready([node.start("--bootstrap", *flags)])
        check("PUT /v1/kv/ci/a", 201, send=b"read", with_=bearer(ci), headers="X-KV-TTL=600")
        check("GET /v1/kv/ci/a", 200, with_=basic, body=b"read")
        check("GET /v1/kv/web/a", 403, with_=basic, has=b'"forbidden"')
        check("POST /v1/kv/ci/a?op=touch&ttl=60", 200, body=b"read", **touch)
        for _ in range(18):  # More than --watch-history.
            node.ask("PUT", "/v1/kv/ci/a?ttl=0", bytes(2**20))
        check("POST /v1/kv/ci/a?op=touch&ttl=60", 410, has=b'"reply_gone"', **touch)
        node.ask("PUT", "/v1/kv/filling?ttl=0", bytes(2**20))
        check("PUT /v1/kv/more?ttl=0", 507, send=bytes(2**20), has=b'"memory_full"')
        check("GET /v1/status", 200, has=b'"full":true')
        node.stop(kill=True)

    def listed(self):
        """Two nodes with --members restore a backup, and let clients read without a token."""
        folder = tempfile.mkdtemp(dir=self.folder)
        one, two = nodes = [Node(self.binary, folder, n.number, n.port) for n in self.nodes[:2]]
        self.write_file("anonymous", f"admin {'a' * 32}\nanonymous read prefix=late/\n")
        flags = [f"--members=1={one.raft},2={two.raft}", "--io-threads=2", *CALM]
        two.start(*flags, "--token-file=../anonymous")
        one.start(*flags, f"--restore={FIXTURES / '9ee54bd' / 'memory.backup'}")
        try:
            wait_ready(nodes)
            self.request("GET /v1/kv/late/text?timeout=50s", 200, body=b"hello", to=two)
            self.request("GET /v1/kv/late/text", 401, with_=bearer("b" * 32), to=two)
            self.request("PUT /v1/kv/late/text", 401, to=two)
            two.stop(kill=True)
            shutil.rmtree(os.path.join(folder, "node-2"))
            code = two.exit_code_of_start(*flags, seconds=120)
            expect(code == 78, f"a listed node that has lost its disk ends with {code}")
        finally:
            one.stop(kill=True), two.stop(kill=True)

    def kept_ttls(self):
        """The keys of this backup had a day to live, and it is years old."""
        node = Node(self.binary, tempfile.mkdtemp(dir=self.folder), 4, self.spare.port)
        backup = FIXTURES / "8b19e20" / "memory-dated.backup"
        try:
            wait_ready([node.start("--bootstrap", f"--restore={backup}", "--keep-ttls")])
            self.request("GET /v1/kv/login?timeout=50s", 200, headers="X-KV-TTL", to=node)
        finally:
            node.stop(kill=True)

    def certificates(self):
        """Each form of the command writes the files that it wrote, and leaves the others alone."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))

        def expect_written(names, *words, code=0):
            before = {file: file.read_bytes() for file in folder.iterdir()}
            self.command("certificates", f"--dir={folder}", *words, code=code)
            written = {f.name for f in folder.iterdir() if f.read_bytes() != before.get(f)}
            expect(written == set(names.split()), f"{words} writes {sorted(written)}")

        one, two = "node-1.pem node-1.key", "node-2.pem node-2.key"
        expect_written(f"ca.pem ca.key tokens {one} {two}", "10.0.0.1", "10.0.0.2,kv2.example")
        expect_written("node-4.pem node-4.key", "--days=30", "4=10.0.0.4,kv4.example")
        expect_written(f"{one} {two}", "--renew", "10.0.0.1", "10.0.0.2,kv2.example")
        expect_written(one, "--renew", "1=10.0.0.9")
        (folder / "node-2.pem").chmod(0o640)
        expect_written(two, "--renew", "2")
        expect_written(f"{one} {two} node-4.pem node-4.key", "--renew")
        expect((folder / "node-2.pem").stat().st_mode & 0o777 == 0o640, "a mode is not kept")
        expect_written("", "--help")
        expect_written("", "--days=soon", "10.0.0.1", code=2)
        for name in ("ca.key", "node-1.key", "tokens"):
            expect((folder / name).stat().st_mode & 0o077 == 0, f"others can read {name}")

    def certificates_with_care(self):
        """The command warns of a CA that expires first, and a renewal destroys no file."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        words = ["certificates", f"--dir={folder}"]
        self.command(*words, "10.0.0.1")
        for days, is_warned in ((30, False), (3650, True)):
            if is_warned:
                time.sleep(1)  # The CA has had ten years since its second of creation.
            ended = self.leader.command(*words, "--renew", f"--days={days}")
            expect((ended.returncode, "warning" in ended.stderr) == (0, is_warned), f"{ended}")
        certificate, key = folder / "node-1.pem", folder / "node-1.key"
        alone, both = certificate.read_text(), certificate.read_text() + key.read_text()
        certificate.write_text(both)
        self.command(*words, "--renew", code=2)
        expect(certificate.read_text() == both, "a file with a certificate and a key is replaced")
        certificate.write_text(alone)
        key.symlink_to(key.rename(folder / "elsewhere"))
        self.command(*words, "--renew", code=2)
        expect(key.is_symlink(), "a symbolic link is replaced")

    def next_start(self):
        """A running node reports edited settings that conflict with its data."""
        node = Node(self.binary, tempfile.mkdtemp(dir=self.folder), 4, self.spare.port)
        settings = node.folder / "settings"
        settings.write_text("store = memory\n")
        try:
            wait_ready([node.start("--bootstrap", "--config=settings")])
            for store, is_unusable in (("rocksdb", True), ("memory", False)):
                settings.write_text(f"store = {store}\n")
                wait_for([node], lambda: node.metric("kv_files_unusable") == is_unusable,
                         f"a check of the store {store}", 120)
        finally:
            node.stop(kill=True)

    def certificate_for_clients(self):
        """The HTTP port has a certificate of another CA than the Raft port."""
        node = Node(self.binary, tempfile.mkdtemp(dir=self.folder), 4, self.spare.port)
        for folder in ("inner", "outer"):
            (node.folder / folder).mkdir()
            self.command("certificates", f"--dir={node.folder / folder}", "4=kv4.example")
        # The rig's client trusts the CA that these flags name.
        client = Node(self.binary, node.folder, 4, node.port,
                      [f"--tls-ca={node.folder}/outer/ca.pem"])
        node.start("--bootstrap", "--tls-cert=inner/node-4.pem", "--tls-key=inner/node-4.key",
                   "--tls-ca=inner/ca.pem", "--http-cert=outer/node-4.pem",
                   "--http-key=outer/node-4.key", "--join-ca=outer/ca.pem")
        try:
            wait_for([node], lambda: client.ask("GET", "/readyz").status == 200, "it serves", 120)
            first = client.status()["certificate"]
            expect(first["name"] and first["expires_at"] > time.time(), f"it expires: {first}")
            page = client.ask("GET", "/metrics").body.decode()
            self.metric(page, "gauge", "raft_certificate_end_seconds")
        finally:
            node.stop(kill=True)

    def healing(self):
        """A stored node with a compacted log has lost its store, and its peers are down."""
        stored = json.loads((FIXTURES / "b8cf9d4" / "rocksdb-compacted.json").read_text())
        folder = tempfile.mkdtemp(dir=self.folder)
        unpack("b8cf9d4", "rocksdb-compacted", folder)
        shutil.rmtree(os.path.join(folder, "node-1/kv"))
        node = Node(self.binary, folder, 1, stored["nodes"][0]["http_port"])
        try:
            wait_for([node.start()], lambda: node.status()["storage"] == "healing", "it heals", 120)
            self.request("GET /v1/kv/n?consistency=stale", 503, has=b'"healing"', to=node)
            self.request("GET /v1/status", 200, has=b'"healing":"', to=node)
        finally:
            node.stop(kill=True)

    def alone(self):
        spare = self.spare

        def beside_files():
            self.write_file("node-4/notes.txt", "mine\n")
            try:
                wait_ready([spare.start("--bootstrap")])
            finally:
                spare.stop(kill=True)

        def tokens():
            try:
                wait_ready(
                    [spare.start("--bootstrap", "--token-file=tokens", "--log-format=json")]
                )
                reply = spare.ask("GET", "/v1/kv")
                expect(
                    (reply.status, reply.headers["WWW-Authenticate"]) == (401, "Bearer"),
                    f"{reply.status} without",
                )
                expect(
                    spare.ask("GET", "/v1/kv", None, {"Authorization": "Bearer " + "a" * 32}).status
                    == 200,
                    "refused",
                )
            finally:
                spare.stop(kill=True)

        def json_log():
            with open(self.follower.log) as log:
                expect(
                    {"time", "level", "component", "message"} <= json.loads(log.readline()).keys(),
                    "fields are missing",
                )

        self.check("--log-format=json", json_log)
        self.check("a first start in a folder that has other files", beside_files)
        self.check("--token-file", tokens)
        self.check(
            "exit code 1 for a port in use",
            self.command,
            "--node=4",
            "--data=other",
            "--bootstrap",
            f"--http={self.leader.http}",
            f"--raft={spare.raft}",
            code=1,
        )
        self.check(
            "kvserver bench",
            self.command,
            "bench",
            self.leader.http,
            "--seconds=1",
            "--rate=50",
            "--connections=2",
        )
        self.check(
            "exit code 0 after SIGTERM", lambda: expect(self.leader.stop() == 0, "another one")
        )
        own = [f"--http={self.leader.http}", f"--raft={self.leader.raft}", "--data=node-1"]
        self.check("exit code 78 for another node's data", self.command, "--node=9", *own, code=78)
        self.check(
            "exit code 2 for another store",
            self.command,
            "--node=1",
            "--store=rocksdb",
            *own,
            code=2,
        )
        self.check("kvserver inspect", self.command, "inspect", "--data=node-1")
        self.follower.stop(kill=True)
        self.check("503 healing", self.healing)
        self.check("--members, --io-threads, anonymous readers", self.listed)
        self.check("--keep-ttls", self.kept_ttls)
        self.check("kvserver certificates", self.certificates)
        self.check("the guards of certificates", self.certificates_with_care)
        self.check("a warning of the next start", self.next_start)
        self.check("--http-cert, --http-key", self.certificate_for_clients)
        self.check(
            "exit code 69 for replace without a majority",
            self.command,
            "replace",
            "--node=1",
            "--join-timeout=100ms",
            *own,
            code=69,
        )
        self.check(
            "kvserver recover",
            self.command,
            "recover",
            "--data=node-1",
            "--keep=1",
            "--yes",
        )
        os.rename(os.path.join(self.folder, "node-1/log"), os.path.join(self.folder, "lost"))
        self.check("exit code 66 without the log", self.command, "--node=1", *own, code=66)

    def run(self):
        calm = [*CALM, "--allow-host=allowed.example"]
        self.leader.start("--bootstrap", *calm)
        self.newcomer.start("--join=wait", *calm)
        self.flags()
        self.check("a node with prefixes and limits", self.with_limits)
        wait_ready([self.leader])
        wait_voters(
            [
                self.leader,
                self.follower.start(f"--join={self.leader.http}", "--log-format=json", *calm),
            ],
            120,
        )
        for number in "123":
            self.leader.ask("PUT", "/v1/kv/list/" + number, b"v")
        for line, status, more in REQUESTS:
            headers = "".join(f" [{k}: {v[:24]}]" for k, v in more.get("with_", {}).items())
            self.check(line[:70] + headers, self.request, line, status, **more)
        for line, names in FIELDS.items():
            body = self.leader.ask(*line.split()).body
            for name in names.split():
                self.check(f"{line}: field {name}", lambda: self.field(json.loads(body), name))
        page = self.leader.ask("GET", "/metrics").body.decode()
        for kind, samples in METRICS.items():
            for sample in samples.split():
                self.check("metric " + sample, self.metric, page, kind, sample)
        self.watches()
        self.meanings()
        self.members()
        self.alone()


def main(binary):
    with scratch() as folder:
        surface = Surface(binary, folder)
        surface.run()
    return surface.trial.verdict()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
