"""Catches a node that holds its own pause against a client."""
import contextlib
import signal
import time

from cases import run
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready


def test_the_first_connection_after_a_pause_is_answered(node: Node) -> None:
    wait_ready([node.start("--bootstrap", "--idle-timeout=1s", "--io-threads=0")], PATIENCE)
    for _ in range(5):
        time.sleep(0.15)  # The node should be waiting for events when it is paused.
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(1.2)
        with contextlib.closing(node.connect()) as connection:
            connection.request("GET", "/livez")
            node.process.send_signal(signal.SIGCONT)
            expect(connection.getresponse().status == 200, "the request fails")


run(globals())
