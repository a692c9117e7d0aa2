#!/usr/bin/env -S python3 -B
"""own_ca.py KVSERVER LAST_KVSERVER STORE: upgrades a cluster whose certificates have a name for
each node, and come from a CA that signs for other services too.

The cluster then moves a node and rotates its CA, with no new setting and no failed request. A node
with a new name needs one setting, and another service gets nothing.
"""
import shutil
import signal
import subprocess
import sys

from rig.checks import expect, wait_for
from rig.node import wait_ready, wait_voters
from rig.ports import HOST, take_ports
from rig.tls import trusting
from rolling import PATIENCE, Rolling, main

NAMES = "--tls-peer-names=kv?.example"


class OwnAuthority(Rolling):
    def certify(self, file, name, *more):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-noenc", "-subj", f"/CN={name}", "-keyout",
                        f"{file}.key", "-out", f"{file}.pem", *more],
                       cwd=self.folder, check=True, capture_output=True)

    def issue(self, node, authority, name=None):
        self.certify(node.name, name or f"kv{node.number}.example", "-CA", f"{authority}.pem",
                     "-CAkey", f"{authority}.key", "-addext", "basicConstraints=CA:FALSE",
                     "-addext", f"subjectAltName=IP:{HOST}")

    def trust(self, *authorities):
        texts = [(self.folder / f"{name}.pem").read_text() for name in authorities]
        (self.folder / "draft").write_text("".join(texts))
        (self.folder / "draft").replace(self.folder / "ca.pem")
        trusting.cache_clear()

    def reload(self, times):
        for node in self.nodes:
            node.process.send_signal(signal.SIGHUP)
            wait_for([node], lambda: node.logged().count("SIGHUP: files of TLS") == times,
                     "it reloads", PATIENCE)
        self.load.go_on(20)

    def restart(self, node, *flags, meanwhile=lambda: None):
        with self.load.without(node):
            expect(node.stop() == 0, node.ending())
            meanwhile()
            node.binary = self.new
            wait_ready([node.start(*self.flags, *flags)], PATIENCE)
        self.load.go_on(20)

    def move(self, node):
        node.raft = f"{HOST}:{take_ports(1)[0]}"
        shutil.copytree(node.data.rename(self.folder / "former"), node.data)

    def rotate(self):
        one = self.nodes[0]
        self.issue(one, "company", "renamed.example")
        wait_for([one], lambda: "would not accept the new name" in one.logged(),
                 "a new name is refused", PATIENCE)
        self.issue(one, "company")
        self.trust("company", "next")
        self.reload(1)
        for node in self.nodes:
            self.issue(node, "next")
        self.reload(2)
        self.trust("next")
        self.reload(3)
        said = "".join(node.logged() for node in self.nodes)
        expect("no longer in this node's CA file" in said, "the old connections remain")

    def expect_kept_out(self, name, *flags):
        self.issue(self.spare, "next", name)
        self.spare.start(f"--join={self.nodes[0].http}", *self.flags, *flags, must_run=False)
        wait_for(self.nodes, lambda: any(f"is for '{name}'" in n.logged() for n in self.nodes),
                 "a member refuses the name", PATIENCE)
        said = self.spare.logged() + self.nodes[0].logged()
        expect("of this cluster, list all nodes' names in the setting tls-peer-names" in said,
               "no advice")
        self.spare.stop(kill=True)
        members = self.nodes[0].ask("GET", "/v1/cluster").json()["members"]
        expect(len(members) == 3, f"{name} has joined")
        shutil.rmtree(self.spare.data)

    def equip(self):
        for authority in ("company", "next"):
            self.certify(authority, authority)
        self.trust("company")
        for node in (*self.nodes, self.spare):
            self.issue(node, "company")
            node.flags += [f"--tls-cert={node.name}.pem", f"--tls-key={node.name}.key",
                           f"--tls-ca={self.folder}/ca.pem"]

    def run(self):
        self.equip()
        self.begin()
        for node in self.nodes:
            self.restart(node)
            warnings = node.logged().count("a join or a replacement would be refused")
            expect(warnings == 1, f"{node.name} warns {warnings} times of the names")
        self.restart(self.nodes[1], meanwhile=lambda: self.move(self.nodes[1]))
        self.rotate()

        self.spare.binary = self.new
        self.expect_kept_out("kv4.example", NAMES)
        for node in self.nodes:
            self.restart(node, NAMES)
        self.expect_kept_out("printer.example", "--tls-peer-names=*")
        self.issue(self.spare, "next")
        self.spare.start(f"--join={self.nodes[0].http}", *self.flags, NAMES)
        wait_voters([*self.nodes, self.spare], PATIENCE)
        self.load.go_on(100)
        self.expect_same()


class MissedJoin(OwnAuthority):
    """The first node to upgrade has been down since before the present leader joined."""

    def run(self):
        self.equip()
        self.begin()
        one, _, three = self.nodes
        with self.load.without(three):
            three.stop()
            wait_ready([self.spare.start(f"--join={one.http}", *self.flags)], PATIENCE)
            reply = one.ask_when_calm("/v1/cluster/leader", '{"to":4}', (400, 409, 503, 504))
            expect(reply.status == 204, reply)
            three.binary = self.new
            wait_ready([three.start(*self.flags)], PATIENCE)
        self.load.go_on(20)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:], kind=OwnAuthority) or main(*sys.argv[1:], kind=MissedJoin))
