"""Nodes find their cluster although a name server or one address of a name is silent."""
import contextlib
import pathlib
import socket
import subprocess
from typing import Iterator

from cases import expect_in, run
from pods import NAME_SERVER, NameServer, enter_namespaces
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready, wait_voters
from rig.ports import HOST, take_ports
from rig.process import environment, scratch

SILENT_SERVER = "127.0.0.54"
# The resolver sorts this address first, because it equals the source address.
SILENT_ADDRESS, SECOND_ADDRESS = "127.0.0.1", "127.64.0.1"
PATIENT = f"--join-timeout={PATIENCE}s"


def another(first: Node, number: int) -> Node:
    return Node(first.binary, first.folder, number, take_ports(2)[0])


def found(node: Node, name: str) -> str:
    """Returns the flag with which other nodes join it by this name."""
    wait_ready([node.start("--bootstrap", f"--allow-host={name}")], PATIENCE)
    return f"--join={name}:{node.port}"


@contextlib.contextmanager
def dropping(port: int) -> Iterator[None]:
    """A full backlog drops further connections without an answer, as a firewall does."""
    address = SILENT_ADDRESS, port
    with socket.create_server(address, backlog=0), socket.create_connection(address):
        yield


def test_nodes_join_and_are_replaced_beside_a_silent_name_server(first: Node) -> None:
    join = found(first, "slow.test")
    second, listed = another(first, 2), another(first, 3)
    second.start(join, PATIENT)
    listed.start(join, PATIENT, f"--members=3={listed.raft},4={another(first, 4).raft}")
    wait_voters([first, second, listed], PATIENCE)
    second.stop()
    second.data.rename(second.folder / "lost")
    second.launch([second.binary, "replace", *second.all_flags(), join, PATIENT], env=environment())
    wait_voters([first, second, listed], PATIENCE)


def test_a_node_joins_beside_a_silent_address(first: Node) -> None:
    expect(socket.getaddrinfo("two.test", 1)[0][4][0] == SILENT_ADDRESS, "the order differs")
    first.http = f"{SECOND_ADDRESS}:{first.port}"
    first.start("--bootstrap", "--allow-host=two.test")
    with dropping(first.port):
        wait_ready([another(first, 2).start(f"--join=two.test:{first.port}", PATIENT)], PATIENCE)


def test_errors_name_a_slow_look_up(node: Node) -> None:
    flags = *node.all_flags(), f"--join=slow.test:{another(node, 2).port}", "--join-timeout=4s"
    for command in (["replace"], []):
        expect_in(node.command(*command, *flags).stderr, "the name look-up was slow")


def test_a_join_does_not_wait_for_dead_nodes(first: Node) -> None:
    """The first name's look-up outlasts the join's timeout, and the second node drops packets."""
    found(first, "slow.test")
    second, dead = another(first, 2), another(first, 3)
    join = f"--join=slow.test:{dead.port},{SILENT_ADDRESS}:{dead.port},{first.http}"
    with dropping(dead.port):
        second.start(join, "--join-timeout=29s", RES_OPTIONS="timeout:30")
        wait_voters([first, second], PATIENCE)


def set_up_names(folder: pathlib.Path) -> None:
    NameServer(folder).addresses["slow.test"] = HOST
    (folder / "resolv.conf").write_text(f"nameserver {SILENT_SERVER}\nnameserver {NAME_SERVER}\n")
    (folder / "hosts").write_text(f"{SILENT_ADDRESS} two.test\n{SECOND_ADDRESS} two.test\n")
    subprocess.run(["mount", "--bind", folder / "hosts", "/etc/hosts"], check=True)


if __name__ == "__main__":
    enter_namespaces()
    with scratch() as settings, socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind((SILENT_SERVER, 53))
        set_up_names(settings)
        run(globals())
