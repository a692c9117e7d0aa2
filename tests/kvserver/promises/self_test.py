#!/usr/bin/env -S python3 -B
"""Tests of the checker itself: it knows every promise, and its clients notice wrong answers."""
import contextlib
import io
import itertools
import pathlib
import re
import random
import shutil
import threading
import unittest
from types import SimpleNamespace
from unittest import mock

import cases
import promises
import trials_of_space
import upgrade
from api import on_key
from check import Run, required_promises
from model import Item, Refusal, Result, Timeline, execute
from observers import Watcher, check_among
from owner import Owner
from pipelines import Register, Response
from promises import Broken, Inconclusive
from rig.checks import Wrong
from trial import TRIES, need, reach_verdict

HERE = pathlib.Path(__file__).resolve().parent
FIRST, SECOND = {"a": Item("1", 5, 5, 1)}, {"a": Item("2", 5, 7, 2)}


def timeline_of(*states):
    timeline = Timeline("")
    for state in states:
        timeline.record(state["a"].change_index, state)
    return timeline


def promises_of_the_page() -> list[str]:
    """The items of its lists after the fault model, without the targets of their links."""
    page = (HERE.parents[2] / "docs/server/guarantees.md").read_text()
    text = re.sub(r"\[(.*?)\]\(.*?\)", r"\1", page[page.index("## Writes"):].replace("\n  ", " "))
    return re.findall(r"^\* (.*)", text, re.M)


class ListOfPromises(unittest.TestCase):
    def test_it_has_the_rows_of_the_page(self):
        rows = promises_of_the_page()
        known = [promise.words for promise in promises.ALL]
        named = [next((words for words in known if words in row), row) for row in rows]
        self.maxDiff = None
        self.assertEqual(named, known, "promises.py needs one line for each row")

    def test_each_names_its_tests(self) -> None:
        cited = re.findall(r"^\| (.*\.) \| \S", (HERE / "evidence.md").read_text(), re.M)
        first_sentences = [re.split(r"(?<=\.) ", row)[0] for row in promises_of_the_page()]
        self.maxDiff = None
        self.assertEqual(cited, first_sentences, "evidence.md needs one row for each promise")

    def test_each_is_checked_somewhere(self):
        sources = "".join(path.read_text() for path in HERE.glob("*.py"))
        for name, promise in vars(promises).items():
            if promise in promises.ALL:
                self.assertRegex(sources, rf"promises\.{name}\b", name)


class RequiredPromises(unittest.TestCase):
    def excused(self, *unjudged, previous="kvserver", only=None):
        options = SimpleNamespace(previous=previous, only=only, shim=["shim"])
        return set(promises.ALL) - required_promises(options, unjudged)

    def test_a_trial_without_a_verdict_excuses_only_its_own(self):
        self.assertEqual(self.excused(), set())
        its_own = {promises.PROTECTED, promises.USED, promises.SAME_VICTIMS}
        self.assertEqual(self.excused(trials_of_space.scan), its_own)

    def test_those_of_upgrades_depend_on_the_earlier_release_alone(self):
        self.assertEqual(self.excused(previous=""), upgrade.PROMISES)
        self.assertEqual(self.excused(only=["kill"]), set(promises.ALL) - upgrade.PROMISES)

    def test_an_unchecked_one_is_reported(self):
        self.assertEqual(promises.never_checked({promises.WIPED}), [promises.WIPED.words])


class Verdicts(unittest.TestCase):
    def verdict(self, *tries):
        """Each try raises its exception, or passes if that is None."""
        return reach_verdict(mock.Mock(side_effect=tries), lambda _: None)

    def miss(self, excuse):
        with self.assertRaises((Broken, Inconclusive)) as caught:
            promises.OfTime("in time", is_row=False).check_timing(False, "late", lambda: excuse)
        return caught.exception

    def test_replicas_that_differ_once_fail_the_scan_also_after_an_election(self):
        nodes = [mock.Mock(number=number) for number in (1, 2, 3)]
        api = mock.Mock(random=random.Random(1))
        api.cluster.nodes, api.cluster.others.return_value = nodes, nodes[1:]
        api.cluster.leadership.side_effect = [(nodes[0], term) for term in range(99)]
        reply = mock.Mock(status=200, json=lambda: {"bytes": 0, "count": 1})
        api.send.return_value = api.must.return_value = reply
        keys = dict.fromkeys(("permanent", "pinned", "brief", "read", "rewritten"), "value")
        # The keys that are left, and then the lists of the three nodes. The second one is wrong.
        api.listing.side_effect = itertools.chain([keys, keys, {}], itertools.repeat(keys))
        run = SimpleNamespace(api=api, cluster=api.cluster, say=lambda _: None, unjudged=set())
        with mock.patch("trials_of_space.read_and_wait_for_mark"):
            self.assertRaisesRegex(Broken, "differ in", Run.try_out, run, trials_of_space.scan)
        api.clear.assert_not_called()

    def test_only_a_trial_without_a_verdict_is_repeated(self):
        self.assertRaises(Broken, self.verdict, Broken(), None)
        self.assertTrue(self.verdict(Inconclusive(), None))
        self.assertFalse(self.verdict(*[Inconclusive()] * TRIES))

    def test_a_late_result_needs_an_excuse_and_may_not_be_the_rule(self):
        self.assertRaises(Broken, self.verdict, self.miss(None), None)
        self.assertTrue(self.verdict(self.miss("a stall"), None))
        self.assertRaises(Broken, self.verdict, *[self.miss("a stall")] * TRIES)

    def test_a_wrong_status_is_no_delay(self):
        for status in (404, 500, 507):
            self.assertRaises(Wrong, need, Response(status, {}, b""), (201,), "a write")
        for reply in (None, Response(503, {}, b""), Response(504, {}, b"")):
            self.assertRaises(Inconclusive, need, reply, (201,), "a write")

    def test_a_case_that_fails_once_fails_and_keeps_its_folder(self):
        options = SimpleNamespace(kvserver="kvserver", store="memory", shim=[], tls=False)
        case = mock.Mock(side_effect=[Inconclusive(), Wrong(), None])
        quiet = contextlib.redirect_stdout(io.StringIO())
        with quiet, mock.patch("cases.CheckedCluster") as cluster:
            cluster.return_value.__exit__.return_value = False
            self.assertRaises(Wrong, cases.run_case, options, case, [])
        unjudged, failed = (pathlib.Path(call.args[1]) for call in cluster.call_args_list)
        self.assertEqual((unjudged.exists(), failed.exists()), (False, True))
        shutil.rmtree(failed)


class Model(unittest.TestCase):
    def test_a_batch_changes_all_its_keys_at_one_index(self):
        batch = [{"op": "incr", "key": "a", "by": 1}, {"op": "put", "key": "b", "value": "x"}]
        after, results = execute(FIRST, batch, 7)
        self.assertEqual(after, {**SECOND, "b": Item("x", 7, 7, 1)})
        self.assertEqual(results, [Result("found", 7, "2"), Result("created", 7)])

    def test_a_failed_condition_changes_nothing(self):
        batch = [{"op": "put", "key": "b", "value": "x"}, {"op": "delete", "key": "a", "cas": 4}]
        self.assertEqual(execute(FIRST, batch, 7), (FIRST, Refusal(1, 5)))

    def test_a_reader_waits_for_the_write_under_way(self):
        timeline, seen = timeline_of(FIRST), []
        reader = threading.Thread(target=lambda: seen.extend(timeline.since_index(6)))
        with timeline.writing():
            reader.start()
            timeline.record(7, SECOND)
        reader.join()
        self.assertEqual([moment.state for moment in seen], [FIRST, SECOND])


class WrongAnswers(unittest.TestCase):
    def owner(self, found):
        api = SimpleNamespace(random=random.Random(1), fence=lambda: 9, listing=lambda _: found)
        return Owner(api, timeline_of(FIRST))

    def test_a_read_of_an_overwritten_state(self):
        timeline = timeline_of(FIRST, SECOND)
        check_among(promises.STALE, FIRST, timeline.since_index(6), "")
        for moments in (timeline.since_index(7), timeline.since(timeline.now)):
            self.assertRaises(Broken, check_among, promises.STALE, FIRST, moments, "")

    def test_a_lost_write(self):
        self.assertRaises(Broken, self.owner({}).read_back)

    def test_an_increment_that_is_applied_twice(self):
        increment = [{"op": "incr", "key": "a", "by": 1}]
        self.owner(SECOND).settle(increment, None, 0)
        twice = self.owner({"a": Item("3", 5, 8, 3)})
        self.assertRaises(Broken, twice.settle, increment, None, 0)

    def test_a_refused_write_that_is_applied(self):
        refusal = SimpleNamespace(status=503, body=b"", headers={"X-KV-Applied": "no"})
        increment = [{"op": "incr", "key": "a", "by": 1}]
        self.assertRaises(Broken, self.owner(SECOND).settle, increment, refusal, 0)

    def test_a_pipeline_out_of_order(self):
        def written(index):
            return Response(200, {"ETag": f'"{index}"'}, b"")

        def failed(applied):
            return Response(503, {"X-KV-Applied": applied}, b"")

        def follow(writes, *reads):
            register = Register()
            for number, response in enumerate(writes):
                register.follow(on_key("PUT", "k", str(number)), response)
            for value in reads:
                register.follow(on_key("GET", "k"), Response(200, {}, value))

        follow([written(5), failed("unknown"), None], b"0", b"1", b"2")
        self.assertRaises(Broken, follow, [written(5), written(4)])
        self.assertRaises(Broken, follow, [failed("unknown"), written(5)], b"0")
        self.assertRaises(Broken, follow, [written(5), failed("no")], b"1")
        self.assertRaises(Broken, follow, [None, None], b"1", b"0")

    def test_an_event_that_is_skipped_or_sent_twice(self):
        def event(item):
            index = item.change_index
            return [{"id": index, "index": index, "event": "put", "key": "a", **item._asdict()}]

        watcher = Watcher(None, timeline_of())
        for state in (FIRST, SECOND):
            watcher.timeline.record(state["a"].change_index, state)
        self.assertRaises(Broken, watcher.follow, event(SECOND["a"]), None)
        self.assertTrue(watcher.follow(event(FIRST["a"]), None))
        self.assertRaises(Broken, watcher.follow, event(FIRST["a"]), None)


if __name__ == "__main__":
    unittest.main()
