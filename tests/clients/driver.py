"""driver.py [--asyncio]: the conformance suite's driver for cache.py. See README.md."""
from __future__ import annotations

import asyncio
import contextlib
import itertools
import math
import pathlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Iterator
from urllib.parse import quote, unquote_to_bytes

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import AsyncCache, Cache, CacheError  # noqa: E402
from recipes import is_allowed  # noqa: E402

ARGUMENTS = {"put": "value", "incr": "by", "touch": "ttl"}


class Awaiting:
    """Gives an AsyncCache the calls of a Cache, by awaiting each on an event loop."""

    def __init__(self, *nodes: str, **settings: Any) -> None:
        self.client, self.loop = AsyncCache(*nodes, **settings), asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def __getattr__(self, name: str) -> Any:
        return lambda *words, **named: self.wait(getattr(self.client, name)(*words, **named))

    def wait(self, work: Any) -> Any:
        return asyncio.run_coroutine_threadsafe(work, self.loop).result()

    @contextlib.contextmanager
    def watch(self, prefix: bytes, start: int) -> Iterator[Any]:
        events = self.client.watch(prefix, start=start)
        try:
            yield iter(lambda: self.wait(events.__anext__()), None)
        finally:
            self.wait(events.close())


def decoded(word: str) -> Any:
    if word[0] == ":":
        return unquote_to_bytes(word[1:])
    if word == "-" or word.isalpha():
        return {"-": None, "forever": math.inf}.get(word, word)
    return float(word) if "." in word else int(word)


def data(value: str | bytes | None) -> str:
    return "-" if value is None else ":" + quote(
        value.encode(errors="surrogateescape") if isinstance(value, str) else value)


def batch(cache: Cache, words: list[Any]) -> list[object]:
    operations = []
    for op, key, argument, cas in zip(*[iter(words)] * 4):
        fields = {"op": op, "key": key, ARGUMENTS.get(op, ""): argument, "cas": cas}
        operations.append({name: value for name, value in fields.items() if value is not None})
    return [f"{result.outcome} {data(result.value)}" for result in cache.batch(operations)]


def computed(value: bytes | None) -> bytes:
    if value is None:
        raise ValueError("the computation fails")
    return value


def poll(cache: Cache, key: bytes, index: int, wait: int) -> bytes | None:
    path = "kv/" + key.decode(errors="surrogateescape")
    response = cache.send("GET", path, index=index, wait=f"{wait}s")
    return response.value if response.status == 200 else None


def hold(cache: Cache, key: bytes, index: int, count: int) -> None:
    def wait(is_watch: bool) -> None:
        with contextlib.suppress(CacheError):
            if not is_watch:
                poll(cache, key, index, 60)
                return
            with cache.watch(key, start=index + 1) as events:
                next(events)

    for is_watch in [False, True] * count:
        threading.Thread(target=wait, args=(is_watch,)).start()


def burst(cache: Cache, key: bytes, count: int) -> list[object]:
    def incr(_: int) -> object:
        try:
            return cache.incr(key)
        except CacheError as error:
            return error.applied

    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(incr, range(count)))


def answer(cache: Cache, call: str, *words: Any) -> list[object]:
    if call == "get":
        return [data(cache.get(*words))]
    if call in ("set", "delete"):
        getattr(cache, call)(*words)
        return []
    if call == "pin":
        cache.set(*words[:3], pin=bool(words[3]))
        return []
    if call == "allowed":
        pin = {} if words[4] is None else {"pin": bool(words[4])}
        is_async = isinstance(cache, Awaiting)
        allowed = is_allowed(cache.client if is_async else cache, words[1].decode(), *words[2:4],
                             prefix=words[0].decode(), **pin)
        return [int(cache.wait(allowed) if is_async else allowed)]
    if call == "incr":
        return [cache.incr(*words)]
    if call == "fill":
        return [data(cache.fill_once(words[0], lambda: computed(words[1])))]
    if call == "entry":
        return [data(entry.value), entry.index] if (entry := cache.entry(*words)) else ["-"]
    if call == "cas":
        return [cache.compare_and_swap(*words) or "-"]
    if call == "touch":
        return [int(cache.touch(*words))]
    if call == "list":
        return [f"{data(each.key)} {data(each.value)} {each.index}" for each in cache.list(*words)]
    if call == "batch":
        return batch(cache, list(words))
    if call == "many":
        return list(map(data, cache.get_many(words)))
    if call == "remove":
        return [int(cache.remove(*words))]
    if call == "clear":
        return [cache.delete_prefix(*words)]
    if call == "ttl":
        left = cache.ttl(*words)
        return ["-" if left is None else "forever" if left == math.inf else int(1000 * left)]
    if call == "poll":
        return [data(poll(cache, *words))]
    if call == "hold":
        hold(cache, *words)
        return []
    if call == "burst":
        return burst(cache, *words)
    with cache.watch(words[0], start=words[1]) as events:
        return [f"{event.type} {event.index} {data(event.key)} {data(event.value)}"
                for event in itertools.islice(events, words[2])]


def main() -> None:
    kind: Any = Awaiting if sys.argv[1:] == ["--asyncio"] else Cache
    for line in sys.stdin:
        call, *words = map(decoded, line.split())
        try:
            if call == "open":
                urls, ca, cert, key, token = (word and word.decode() for word in words[1:6])
                seconds = {name: word for name, word in (("patience", words[0]),
                                                         ("timeout", words[6])) if word is not None}
                cache = kind(*urls.split(",") if urls else (), ca=ca, cert=cert, key=key,
                             token=token, **seconds)
                print("ok", flush=True)
            else:
                print("ok", *answer(cache, call, *words), flush=True)
        except CacheError as error:
            print("error", error.status, error.code or "-", error.applied, data(str(error)),
                  flush=True)
        except ValueError as error:
            print("error 0 - no", data(str(error)), flush=True)


if __name__ == "__main__":
    main()
