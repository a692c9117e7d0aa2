"""The conformance suite's driver for cache.py: see README.md."""
from __future__ import annotations

import itertools
import pathlib
import sys
from typing import Any
from urllib.parse import quote, unquote_to_bytes

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import Cache, CacheError  # noqa: E402

ARGUMENTS = {"put": "value", "incr": "by", "touch": "ttl"}


def decoded(word: str) -> Any:
    if word[0] == ":":
        return unquote_to_bytes(word[1:])
    return None if word == "-" else word if word.isalpha() else int(word)


def data(value: str | bytes | None) -> str:
    return "-" if value is None else ":" + quote(
        value.encode(errors="surrogateescape") if isinstance(value, str) else value)


def batch(cache: Cache, words: list[Any]) -> list[object]:
    operations = []
    for op, key, argument, cas in zip(*[iter(words)] * 4):
        fields = {"op": op, "key": key, ARGUMENTS.get(op, ""): argument, "cas": cas}
        operations.append({name: value for name, value in fields.items() if value is not None})
    return [f"{result.outcome} {data(result.value)}" for result in cache.batch(operations)]


def answer(cache: Cache, call: str, *words: Any) -> list[object]:
    if call == "get":
        return [data(cache.get(*words))]
    if call in ("set", "delete"):
        getattr(cache, call)(*words)
        return []
    if call == "incr":
        return [cache.incr(*words)]
    if call == "fill":
        return [data(cache.fill_once(words[0], lambda: words[1]))]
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
    with cache.watch(words[0], start=words[1]) as events:
        return [f"{event.type} {event.index} {data(event.key)} {data(event.value)}"
                for event in itertools.islice(events, words[2])]


def main() -> None:
    for line in sys.stdin:
        call, *words = map(decoded, line.split())
        try:
            if call == "open":
                urls, ca, cert, key, token = (word and word.decode() for word in words[1:])
                cache = Cache(*urls.split(",") if urls else (), patience=words[0], ca=ca,
                              cert=cert, key=key, token=token)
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
