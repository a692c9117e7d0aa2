#!/usr/bin/env python3
"""django_site.py KVSERVER [PYTHON]: serves a site with the manual's settings while nodes fail.

PYTHON is an interpreter that has Django and gunicorn, by default Debian's.
"""
import contextlib
import http.client
import pathlib
import re
import shutil
import signal
import subprocess
import sys

from common import copy_package, plain_environment, same
from rig.checks import PATIENCE, expect, run_cases, skip, wait_for
from rig.cluster import Cluster
from rig.ports import HOST, take_ports
from rig.process import Process, scratch
from rig.tls import tls_flags

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
ADMIN, DJANGO = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"


class Site:
    def __init__(self, cluster, python):
        self.cluster, self.python, self.cookies = cluster, python, {}
        self.server, self.port = Process(cluster.folder, "gunicorn"), take_ports(1)[0]
        page = (ROOT / "docs/server/frameworks.md").read_text()
        for node in cluster.nodes:
            page = page.replace(f"10.0.0.{node.number}:6001", node.http)
        self.usual, self.ignoring = re.findall(r"```python\n(.*?)```", page, re.S)

    def start(self, settings):
        self.server.stop()
        (self.cluster.folder / "manual.py").write_text(settings)
        self.server.launch([self.python, "-B", "-m", "gunicorn", f"--bind={HOST}:{self.port}",
                            f"--timeout={PATIENCE}", f"--pythonpath={HERE}", "site_project"],
                           env=plain_environment(self.cluster.folder))
        wait_for([self.server], lambda: self.visit("attempts"), "the site runs", PATIENCE)

    def visit(self, page, user=None):
        """Keeps the user's cookie as a browser does."""
        connection = http.client.HTTPConnection(HOST, self.port, timeout=PATIENCE)
        with contextlib.closing(connection):
            connection.request("GET", "/" + page, headers={"Cookie": self.cookies.get(user, "")})
            reply = connection.getresponse()
            expect(reply.status == 200, f"{page}: {reply.status}\n{self.server.logged()[-2000:]}")
            if cookie := re.search("sessionid=[^;]*", reply.headers.get("Set-Cookie", "")):
                self.cookies[user] = cookie[0]
            return reply.read().decode()

    def log_in(self, user):
        same(self.visit(f"log-in/{user}", user), user)

    def browse(self):
        for user in self.cookies:
            same([self.visit("home", user), self.visit("news", user)], [f"hello {user}", "news"])


def a_hung_leader_logs_no_one_out(site):
    first = site.cluster.nodes[0]  # The site is connected to it.
    site.cluster.hand_over(first)
    first.process.send_signal(signal.SIGSTOP)
    try:
        site.browse()
        site.log_in("carl")
    finally:
        first.process.send_signal(signal.SIGCONT)
    site.cluster.wait_ready()
    site.browse()


def a_killed_node_logs_no_one_out(site):
    for node in site.cluster.nodes:
        node.stop(kill=True)
        site.browse()
        node.start()
        site.cluster.wait_ready()


def a_full_cache_keeps_evicting(site):
    for number in range(30):
        same(site.visit(f"query/{number}"), "True")
    site.log_in("dora")
    site.browse()
    expect(site.cluster.leader().metric("kv_evicted_total") > 0, "the cache was never full")
    expect("not cached" not in site.server.logged(), "a value was refused")


def pages_are_served_without_the_cluster(site):
    site.start(site.usual + site.ignoring)
    for node in site.cluster.nodes:
        node.stop(kill=True)
    same(site.visit("news"), "news")
    expect(int(site.visit("attempts")) > 9, "the first call is not retried")
    for user in site.cookies:
        # The session and the greeting are each read and written, and each probe tries three nodes.
        same(site.visit("home", user), f"hello {user}")
        expect(site.visit("attempts") in ("0", "3", "6", "9", "12"), "a call does more than probe")
    site.log_in("emil")
    for node in site.cluster.nodes:
        node.start()
    site.cluster.wait_ready()
    site.browse()


CASES = [a_hung_leader_logs_no_one_out, a_killed_node_logs_no_one_out, a_full_cache_keeps_evicting,
         pages_are_served_without_the_cluster]


def main(kvserver, python="/usr/bin/python3"):
    if subprocess.run([python, "-c", "import django, gunicorn"]).returncode:
        return skip("Django or gunicorn is missing; tests/run --long installs them")
    with scratch() as folder:
        copy_package(ROOT / "kvserver/clients", folder)
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(f"admin {ADMIN}\nwrite {DJANGO} prefix=django/\n")
        (folder / "django.token").write_text(DJANGO)
        cluster = Cluster(kvserver, folder,
                          [*tls_flags(folder), "--token-file=tokens", "--max-data=2MiB"])
        shutil.copy(folder / "node.pem", folder / "ca.pem")
        members = ",".join(f"{node.number}={node.raft}" for node in cluster.nodes)
        for node in cluster.nodes:
            node.token = ADMIN
            node.flags.append(f"--members={members}")
            node.start()
        cluster.wait_ready()
        site = Site(cluster, python)
        site.start(site.usual)
        try:
            for user in ("ann", "bob"):
                site.log_in(user)
            return run_cases(CASES, site)
        finally:
            site.server.stop()  # Its worker would outlive a kill.


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
