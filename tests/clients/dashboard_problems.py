"""The dashboard shows each problem that its node lists, and all nodes list the cluster's."""
from __future__ import annotations

import os

from common import same
from dashboard_visit import Visit
from rig.checks import expect

SHORT_LOG = "--snapshot-log-bytes=64KiB"


def a_full_cache_shows_on_each_node_and_hides_no_dead_member(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3, flags=["--max-data=2MiB"]) as cluster:
        first, second, third = cluster.nodes
        for number in range(41):
            visit.put(f"page/{number}", "v" * 50_000, node=first)
        cluster.wait(lambda: first.ask("PUT", "/v1/kv/more?ttl=1h", "v" * 100_000).status == 507,
                     "a write is refused")
        visit.open(f"http://{first.http}/ui")
        browser.wait_text("#health", "Node 1 has refused a write for lack of room.")
        browser.wait_text("#problems", "The cache is nearly full.")
        visit.open(f"http://{second.http}/ui#&pinned")
        browser.wait_text("#health", "The cache is nearly full.")
        browser.wait_text("#problems", "cannot be evicted, and take 98 % of --max-data")

        visit.put("pinned", "v" * 50_000, "ttl=1h&pin=true", first)
        third.stop(kill=True)
        browser.wait_text("#health", "The cache is full and refuses new data. Node 3 does not")
        browser.wait_text("#problems", "41 permanent keys and 1 pinned key cannot be evicted")
        visit.await_all_live()
        browser.click("#pin:checked")
        browser.click("#save")
        browser.wait(lambda: browser.text("#health").startswith("Node 3 does not answer."),
                     "the cache has room")


def a_split_shows_on_each_node_and_is_settled(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(2, flags=[SHORT_LOG]) as cluster:
        first, second = cluster.nodes
        visit.put("name", "the-right-value", node=first)

        def has_snapshot() -> bool:
            visit.put("filler", "v" * 40_000, node=first)
            return second.status()["first_index"] > written

        written = first.status()["commit"]
        cluster.wait(has_snapshot, "a snapshot has the key")
        cluster.wait(lambda: not any(second.data.glob("snapshots/*.copy")), "node 2 is confirmed")
        second.stop()
        second.falsify_snapshots(b"the-right-value", b"the-wrong-value")
        second.start()
        cluster.wait_ready()
        same(first.ask_when_calm("/v1/cluster/compare").json()["verdict"], "split")
        for node in cluster.nodes:
            visit.open(f"http://{node.http}/ui#&name")
            browser.wait_text("#health", "The nodes have different data")
            browser.wait_text("#problems", "Name the node that is right")
        browser.wait_text("#value", "the-wrong-value")
        browser.click("[aria-label='trust node 1']")
        browser.click("#yes")
        browser.wait_text("#value", "the-right-value")
        browser.wait_text("#health", "It works.")


def full_disks_and_a_healing_store_show_on_each_node(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3, flags=["--store=rocksdb", SHORT_LOG]) as cluster:
        first, second, third = cluster.nodes
        visit.put("name", "ann", node=first)

        def is_compacted() -> bool:
            visit.put("filler", os.urandom(20_000).hex(), node=first)
            return all(node.status()["first_index"] > 10 for node in cluster.nodes)

        cluster.wait(is_compacted, "the logs are compacted")
        visit.open(f"http://{first.http}/ui#&name")
        with second.short_disk(), third.short_disk():
            browser.wait_text("#health", "Too few voters have disk space, so writes fail. "
                              "Node 2 lacks disk space or file descriptors. Node 3 lacks")
            browser.wait_text("#problems", "the node resumes by itself")
        browser.wait_text("#health", "Healthy.")

        # Without room for a snapshot, the healing lasts.
        third.stop()
        (third.data / "kv/CURRENT").unlink()
        (third.switches / "free").write_text("200")
        third.start()
        for node in (first, third):
            cluster.wait(lambda: node.ask("GET", "/ui").status == 200, f"{node} answers")
            visit.open(f"http://{node.http}/ui#&name")
            browser.wait_text("#health", "Node 3 is healing its corrupt data, and refuses "
                              "requests. Node 3 lacks disk space")
            browser.wait_text("#problems", "check its disk and memory")
            expect(str(third.data) not in browser.text("body"), "the page names a file")
        (third.switches / "free").unlink()
        browser.wait_text("#health", "Healthy.")
        browser.wait_text("#value", "ann")
        browser.replace("#value", "bob")
        browser.click("#save")
        visit.await_value("name", "bob", first)


CASES = [a_full_cache_shows_on_each_node_and_hides_no_dead_member,
         a_split_shows_on_each_node_and_is_settled,
         full_disks_and_a_healing_store_show_on_each_node]
