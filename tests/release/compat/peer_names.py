#!/usr/bin/env -S python3 -B
"""peer_names.py KVSERVER RELEASE [freeze]: does the stored file `peer-names` keep its effect?

The cluster `names-learnt` got TLS after its founding, and has a name of its own for each node. The
cluster `names-alike` was founded with TLS, so its files are empty. Both must refuse a member with
another name, and work with the old names. Each run makes new certificates, so none can expire.
With `freeze`, KVSERVER is that of the release, and writes the fixtures that are missing.
"""
import subprocess
import sys

from make_fixtures import FIRST_PORTS, pack
from releases import FIXTURES, unpack
from rig.checks import PATIENCE, expect, wait_for
from rig.node import nodes_at, wait_ready, wait_voters
from rig.ports import HOST
from rig.process import scratch

NAMES = {"names-learnt": ["kv1.example", "kv2.example"], "names-alike": ["node 1", "node 2"]}
STRANGER = "printer.example"


def certify(folder, names):
    """Each certificate is its own CA, and all are trusted."""
    for name in names:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-noenc", "-subj", f"/CN={name}", "-addext",
                        f"subjectAltName=IP:{HOST}", "-keyout", f"{name}.key", "-out",
                        f"{name}.pem"], cwd=folder, check=True, capture_output=True)
    (folder / "ca.pem").write_text("".join((folder / f"{n}.pem").read_text() for n in names))


def start(nodes, names, *flags):
    for node, name in zip(nodes, names):
        node.flags = [f"--tls-ca={node.folder}/ca.pem", f"--tls-cert={name}.pem",
                      f"--tls-key={name}.key"]
        node.start(*flags)
    return nodes


def write(nodes, fixture):
    members = "--members=" + ",".join(f"{node.number}={node.raft}" for node in nodes)
    if fixture == "names-learnt":
        wait_voters([node.start(members) for node in nodes])
        for node in nodes:
            node.stop()
    wait_voters(start(nodes, NAMES[fixture], members))
    expect(nodes[0].ask("PUT", "/v1/kv/key?timeout=50s", b"value").status == 201, "no write")
    for node in nodes:
        node.stop(kill=True)


def check(nodes, fixture):
    one, two = start(nodes, [NAMES[fixture][0], STRANGER])

    def is_refused():
        expect(not one.status()["leader"], f"{fixture}: a member with another name is accepted")
        # The node that is dialled refuses first.
        said = one.logged() + two.logged()
        return any(f"is for '{name}'" in said for name in (STRANGER, NAMES[fixture][0]))

    wait_for(nodes, is_refused, "another name is refused", PATIENCE)
    two.stop(kill=True)
    start([two], NAMES[fixture][1:])
    wait_ready(nodes)
    for node in nodes:
        expect(node.ask("GET", "/v1/kv/key?timeout=50s").body == b"value", f"{node} lacks the key")


def main(binary, release, *freeze):
    for fixture, names in NAMES.items():
        archive = FIXTURES / release / f"{fixture}.tar.xz"
        if freeze and not archive.exists():
            with scratch() as folder:
                certify(folder, names)
                write(nodes_at(binary, folder, FIRST_PORTS[release], 2), fixture)
                pack(folder, archive)
        with scratch() as folder:
            certify(folder, [*names, STRANGER])
            unpack(release, fixture, folder)
            check(nodes_at(binary, folder, FIRST_PORTS[release], 2), fixture)
        print(f"{fixture}: only the old names are accepted", flush=True)


if __name__ == "__main__":
    is_usage = len(sys.argv) >= 3 and sys.argv[3:] in ([], ["freeze"])
    sys.exit(main(*sys.argv[1:]) if is_usage else __doc__)
