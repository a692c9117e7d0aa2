"""The manual's lines for nginx, in front of three nodes. Usage: nginx.py KVSERVER KVCTL

Catches an upstream that has no node left after a rolling restart, and a proxy that alters keys.
"""
import contextlib
import http.client
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time
import urllib.parse
import uuid
from concurrent.futures import ThreadPoolExecutor

from rig.checks import BROKEN_CONNECTION, PATIENCE, expect, run_cases, skip, wait_for
from rig.cluster import Cluster
from rig.ports import HOST, take_ports
from rig.process import Process, last_lines, scratch

MANUAL = (pathlib.Path(__file__).resolve().parents[3] / "docs/server/clients.md").read_text()
BALANCER, UNDER_A_PATH = re.findall(r"```nginx\n(.*?)```", MANUAL, re.S)

# The retry rule of "Other languages".
ATTEMPT_SECONDS, NO_RESPONSE = 3, 0
RETRIED = (NO_RESPONSE, 500, 502, 503, 504)


class Nginx:
    """Runs as one process, with all its files in the cluster's folder."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, (self.port,) = cluster, take_ports(1)
        lines = BALANCER.replace("listen 6001;", f"listen {HOST}:{self.port};\n{UNDER_A_PATH}")
        for node in cluster.nodes:
            lines = lines.replace(f"10.0.0.{node.number}:6001", node.http)
        hosts = set(re.findall(r"(?:listen |server |://)(\d[\d.]*)", lines))
        expect(hosts == {HOST}, f"the manual has an address that this test does not know: {hosts}")
        paths = "".join(f"{kind}_temp_path {kind};\n"
                        for kind in ("client_body", "proxy", "fastcgi", "scgi", "uwsgi"))
        (cluster.folder / "nginx.conf").write_text(
            "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}\n"
            f"http {{ access_log off;\n{paths}{lines}}}\n")
        self.server = Process(cluster.folder, "nginx")
        self.server.launch(["nginx", "-p", cluster.folder, "-c", "nginx.conf", "-e", "stderr"])
        wait_for([self.server], lambda: self.attempt("GET", "/livez")[0] == 200, "nginx answers",
                 PATIENCE)

    def attempt(self, method: str, target: str, body: bytes | None = None,
                headers: dict[str, str] | None = None) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection(HOST, self.port, timeout=ATTEMPT_SECONDS)
        with contextlib.closing(connection), contextlib.suppress(*BROKEN_CONNECTION):
            connection.request(method, target, body, headers or {})
            reply = connection.getresponse()
            return reply.status, reply.read()
        return NO_RESPONSE, b""

    def call(self, method: str, target: str, body: bytes | None = None, host: str = HOST,
             wanted: tuple[int, ...] = (200, 201)) -> bytes:
        headers = {"Host": host}
        if method != "GET":
            headers["Idempotency-Key"] = str(uuid.uuid4())
        until = time.monotonic() + PATIENCE
        while (reply := self.attempt(method, target, body, headers))[0] in RETRIED:
            expect(time.monotonic() < until, f"{method} {target} keeps getting {reply}")
            time.sleep(0.1)
        expect(reply[0] in wanted, f"{method} {target} gets {reply}")
        return reply[1]


def keys_arrive_unchanged(nginx: Nginx) -> None:
    for prefix in ("", "/kv"):
        for key in ("a//b", "a/../b", "a b", "a+b", "a%2Fb?"):
            value, query = (prefix + key).encode(), urllib.parse.urlencode({"key": key})
            nginx.call("PUT", f"{prefix}/v1/kv/{urllib.parse.quote(key)}", value)
            found = nginx.call("GET", f"/get?{query}")
            expect(found == value + b"\n", f"{key!r} under {prefix!r} has {found!r}")


def accept_chooses_the_format_of_several_values(nginx: Nginx) -> None:
    nginx.call("PUT", "/v1/kv/one", b"\xff\n")
    for prefix in ("", "/kv"):
        target = f"{prefix}/v1/kv?key=one&key=absent"
        reply = nginx.attempt("GET", target, headers={"Accept": "application/vnd.kvserver.values"})
        expect(reply == (200, b"2 -1\n\xff\n"), reply)
        expect(b'"value_base64":"/wo="' in nginx.call("GET", target), "the default is not JSON")


def a_body_above_the_default_limit_of_nginx_passes(nginx: Nginx) -> None:
    nginx.call("POST", "/v1/batch", b'[{"op":"put","key":"a","value":"1"}' + b" " * 2**20 + b"]")


def the_nodes_still_judge_the_host_name(nginx: Nginx) -> None:
    nginx.call("GET", "/v1/status", host="unknown.example", wanted=(421,))


def no_call_fails_during_a_rolling_restart(nginx: Nginx) -> None:
    nodes, is_done, count = nginx.cluster.nodes, threading.Event(), 0
    urls = ",".join(node.http for node in nodes)

    def keep_counting() -> None:
        nonlocal count
        while not is_done.wait(0.005):
            total = int(nginx.call("POST", "/v1/kv/requests?op=incr"))
            count += 1
            expect(total == count, f"increment {count} gives {total}")

    def let_nginx_try_each_node() -> None:
        goal = count + 2 * len(nodes)
        nginx.cluster.wait(lambda: count >= goal or client.done(), "the client continues")

    with ThreadPoolExecutor() as pool:
        client = pool.submit(keep_counting)
        try:
            for node in nodes:
                node.stop()
                # Without retries, which would hide an outage from a patient client.
                statuses = [nginx.attempt("GET", "/livez")[0] for _ in nodes]
                expect(502 not in statuses, f"nginx finds no node while only {node} is down")
                let_nginx_try_each_node()
                node.start()
                subprocess.run([sys.argv[2], "status", f"--wait={PATIENCE}s", f"--urls={urls}"],
                               stdout=subprocess.DEVNULL, check=True)
            let_nginx_try_each_node()
        finally:
            is_done.set()
        client.result()


def main() -> int | str:
    if not shutil.which("nginx"):
        return skip("nginx is missing")
    with scratch() as folder, Cluster(sys.argv[1], folder) as cluster:
        cluster.found()
        nginx = Nginx(cluster)
        failed = run_cases([keys_arrive_unchanged, a_body_above_the_default_limit_of_nginx_passes,
                            accept_chooses_the_format_of_several_values,
                            the_nodes_still_judge_the_host_name,
                            no_call_fails_during_a_rolling_restart], nginx)
        if failed:
            sys.stdout.writelines(last_lines([*cluster.nodes, nginx.server], 15))
        return failed


if __name__ == "__main__":
    sys.exit(main())
