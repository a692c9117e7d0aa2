"""Runs the node of the manual's `docker run`, with the image's variables, in a private network."""
import argparse
import re
import shlex
import sys

from pods import MANUAL, REPOSITORY, enter_namespaces
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready
from rig.process import environment, scratch


def docker_run_in_manual() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("-d", action="store_true")
    parser.add_argument("-e", action="append", default=[])
    for name in ("--name", "--stop-timeout", "-p", "-v", "image"):
        parser.add_argument(name)
    parser.add_argument("flags", nargs=argparse.REMAINDER)
    (line,) = re.findall(r"^docker run (.*)", MANUAL.replace("\\\n", ""), re.M)
    return parser.parse_args(shlex.split(line))


def main() -> None:
    enter_namespaces()
    given = docker_run_in_manual()
    (image,) = re.findall(r"^ENV (.*)", (REPOSITORY / "kvserver/ops/Dockerfile").read_text(), re.M)
    variables = dict(each.split("=") for each in image.split() + given.e)
    expect(variables["KVSERVER_DATA"] == given.v.split(":")[1], "the data is not in the volume")
    published, _, port = given.p.rpartition(":")
    with scratch() as folder:
        node = Node(sys.argv[1], folder, 1, int(port))
        node.data.mkdir(mode=0o700)
        variables["KVSERVER_DATA"] = str(node.data)
        for starts in (1, 2):
            node.launch([node.binary, *given.flags], env=environment(**variables))
            wait_ready([node], PATIENCE)
            expect(int(node.ask("POST", "/v1/kv/starts?op=incr").body) == starts, "a key is lost")
            leader = node.ask("GET", "/v1/cluster/leader").json()
            expect(leader["http"] == published, f"the host cannot reach {leader}")
            expect(node.stop() == 0, node.ending())


main()
