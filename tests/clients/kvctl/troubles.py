#!/usr/bin/env python3
"""troubles.py KVSERVER KVCTL SHIM [CASE...]: kvctl with wrong servers, proxies and sick nodes."""
import contextlib
import http.server
import json
import os
import pty
import select
import signal
import sys

from kvctl import Kvctl, same
from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.network import Network, in_background
from rig.node import Reply, wait_voters
from rig.ports import HOST, take_ports
from rig.process import scratch

PATIENT = f"--timeout={PATIENCE}s"


@contextlib.contextmanager
def running(programs, size, network=None):
    server, program, shim = programs
    flags = ["--election-timeout=5s", "--keep-slow-leader"]
    with scratch() as folder, Cluster(server, folder, flags, [shim], network, size) as cluster:
        if size:
            cluster.found()
        yield Kvctl(program, folder), cluster


@contextlib.contextmanager
def web_server(answer):
    """Yields its address. `answer` takes what Node.ask takes, and returns a Reply."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def serve(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            reply = answer(self.command, self.path, body or None, dict(self.headers))
            self.send_response_only(reply.status)
            for name, value in {**reply.headers, "Content-Length": len(reply.body)}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(reply.body)

        do_GET = do_PUT = do_POST = do_DELETE = serve

    with http.server.ThreadingHTTPServer((HOST, 0), Handler) as server:
        in_background(server.serve_forever, 0.05)
        try:
            yield f"{HOST}:{server.server_port}"
        finally:
            server.shutdown()


def page(status):
    return Reply(status, {}, b"page")


def another_server_is_not_believed(programs):
    lines = ["get k", "get k --json", "put k v", "put k v --json", "delete k", "delete k --prefix",
             "incr n", "touch k 1h", "watch", "members", "members add 4 a:1 a:2", "transfer",
             "members remove 3", "members replace 3 4 a:1 a:2", "compare", "trust 1", "backup b"]
    with running(programs, 0) as (kvctl, _):
        for read, write in ((200, 200), (404, 404), (404, 501), (410, 410), (412, 412)):
            with web_server(lambda method, *_: page(read if method == "GET" else write)) as address:
                flags = f"--urls={address} {PATIENT}"
                for line in lines:
                    kvctl.fails(7, f"{address} is not a kvserver", f"{line} {flags}")
                kvctl.fails(7, "", f"list {flags}")
                same(kvctl.run(f"status {flags}")[:2],
                     (7, f"unhealthy: {address} is not a kvserver\n".encode()))


def a_kvserver_behind_a_proxy_is_believed(programs):
    with running(programs, 1) as (kvctl, cluster):
        (node,), targets = cluster.nodes, []

        def transparent(*request):
            targets.append(request[1])
            return node.ask(*request)

        def drops_headers_and_pages(*request):
            reply = node.ask(*request)
            kept = {name: value for name, value in reply.headers.items() if name == "ETag"}
            return page(404) if reply.status == 404 else reply._replace(headers=kept)

        def forwards_only_keys(otherwise):
            return lambda *request: (drops_headers_and_pages(*request)
                                     if request[1].startswith("/v1/kv/") else page(otherwise))

        for proxy in (transparent, drops_headers_and_pages,
                      *map(forwards_only_keys, (200, 403, 404, 503))):
            with web_server(proxy) as address:
                flags = f"--urls={address} {PATIENT}"
                lines = "put k 1", "incr k", "touch k 1h", "get k", "delete k"
                same([kvctl(f"{line} {flags}") for line in lines], [b"", b"2\n", b"", b"2", b""])
                kvctl.fails(1, "there is no key k", f"get k {flags}")
        same([target for target in targets if not target.startswith("/v1/kv/k?")], [])
        for status, code in ((401, 6), (503, 4)):
            with web_server(lambda *_: page(status)) as address:
                kvctl.fails(code, str(status), f"get k --urls={address} {PATIENT} --patience=0")
        with web_server(lambda *_: page(404)) as address:
            code, output, _ = kvctl.run(f"status --urls={address},{node.http} {PATIENT}")
            expect(code == 8 and b"leader" in output, f"one wrong URL hides the cluster: {output}")
        with web_server(drops_headers_and_pages) as address:
            kvctl.fails(7, "X-Raft-Index", f"put k 1 --json --urls={address} {PATIENT}")


def a_node_that_lists_no_problems_is_judged_alike(programs):
    """The proxy stands for a node of 0.14.0."""
    with running(programs, 1) as (kvctl, cluster):
        (node,) = cluster.nodes

        def hides_problems(*request):
            reply = node.ask(*request)
            if not request[1].startswith("/v1/status"):
                return reply
            status = reply.json()
            del status["problems"]
            return reply._replace(body=json.dumps(status).encode())

        with web_server(hides_problems) as old, node.short_disk():
            cluster.wait(lambda: node.status()["problems"], "the disk is short")
            for address in (node.http, old):
                code, output, _ = kvctl.run(f"status --json --urls={address} {PATIENT}")
                same([code, json.loads(output)["problems"]],
                     [8, ["too few voters have disk space, so writes fail",
                          "node 1 lacks disk space or file descriptors"]])


def only_live_voters_that_miss_each_other_get_a_warning(programs):
    with running(programs, 3, Network()) as (kvctl, cluster):
        one, two, three = cluster.nodes
        cluster.hand_over(one)

        def look(third=three.http):
            urls = f"--urls={one.http},{two.http},{third}"
            status = json.loads(kvctl.run(f"status --json {urls} {PATIENT}")[1])
            return [each.split(",")[0] for each in status["warnings"] if "2 and 3" in each]

        def has_settled(node):
            status = node.status()
            return status["uptime_seconds"] >= 10 and status["voters_reached"] == 2

        with cluster.network.holding([(2, 3), (3, 2)]):
            cluster.wait(lambda: has_settled(three) and has_settled(two), "the link is missed")
            same(look(), ["the voters 2 and 3 cannot reach each other"])
            same(look(f"{HOST}:{take_ports(1)[0]}"), [])
            three.stop(kill=True)
            same(look(), [])
            three.start()
            cluster.wait(lambda: three.status()["member"], "node 3 has restarted")
            expect(not look() or three.status()["uptime_seconds"] >= 10, "a restart gets a warning")


def interrupt_on_terminal(kvctl, line, progress):
    master, slave = pty.openpty()
    # A job in the background would pass on that SIGINT is ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    process, shown = kvctl.start(line, stderr=slave), b""
    os.close(slave)
    with open(master, "rb", 0) as screen:
        while progress not in shown:
            expect(select.select([screen], [], [], PATIENCE)[0], f"kvctl shows only {shown}")
            shown += screen.read(4096)
        process.send_signal(signal.SIGINT)
        same(process.wait(PATIENCE), -signal.SIGINT)


def an_interrupted_replacement_changes_no_voter(programs):
    with running(programs, 2) as (kvctl, cluster):
        one, new, requests = cluster.nodes[0], cluster.add(), []
        (new.switches / "free").write_text("150")
        new.start("--join=wait")
        cluster.wait(lambda: new.ask("GET", "/livez").status == 200, "the new node runs")

        def proxy(method, *more):
            requests.append(method)
            is_outdated = method == "PUT" and requests.count("PUT") == 1
            return page(412) if is_outdated else one.ask(method, *more)

        def changes():
            return [method for method in requests if method != "GET"]

        with web_server(proxy) as address:
            line = f"members replace 2 3 {new.raft} {new.http} --urls={address}"
            interrupt_on_terminal(kvctl, line, b"node 3 is short of disk space")
            members = one.ask("GET", "/v1/cluster").json()["members"]
            same([member["role"] == "learner" for member in members], [False, False, True])
            same(changes(), ["POST"])
            (new.switches / "free").write_text("100000")
            same(kvctl.run(line)[:2], (0, b"replaced node 2 with node 3\n"))
            same(changes(), ["POST", "PUT", "PUT"])
        wait_voters([one, new], PATIENCE)


def a_replacement_ends_if_its_learner_is_removed(programs):
    with running(programs, 1) as (kvctl, cluster):
        one, new = cluster.nodes[0], cluster.add()
        (new.switches / "free").write_text("150")
        new.start("--join=wait")
        cluster.wait(lambda: new.ask("GET", "/livez").status == 200, "the new node runs")

        def removes_it(*request):
            reply = one.ask(*request)
            if request[1] == "/v1/cluster?" and len(reply.json()["members"]) == 2:
                one.ask("DELETE", "/v1/cluster/members/2")
            return reply

        with web_server(removes_it) as address:
            kvctl.fails(3, "node 1 was not replaced",
                        f"members replace 1 2 {new.raft} {new.http} --urls={address} {PATIENT}")


CASES = [another_server_is_not_believed, a_kvserver_behind_a_proxy_is_believed,
         a_node_that_lists_no_problems_is_judged_alike,
         only_live_voters_that_miss_each_other_get_a_warning,
         an_interrupted_replacement_changes_no_voter, a_replacement_ends_if_its_learner_is_removed]

if __name__ == "__main__":
    sys.exit(run_cases(CASES, sys.argv[1:4], sys.argv[4:]))
