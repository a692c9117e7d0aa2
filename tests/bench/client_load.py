"""client_load.py CLIENTS|redis NODE set|get|many SECONDS IN_FLIGHT

Runs one load of clients.py. It prints the microseconds of processor time for one call, or nan if
the client lacks the call. Only `get` can have several calls in flight.
"""
import asyncio
import importlib
import sys
import time
from typing import Any, Callable

KEYS, VALUE = [f"user:{1000 + number}" for number in range(64)], b"v" * 128
STEP = 64  # The calls of each task between two looks at the clock.


def check(value: bytes) -> None:
    if value != VALUE:
        raise SystemExit("a read has returned a wrong value")


def function_for(system: str, node: str, call: str, is_async: bool) -> Any:
    if system == "redis":
        redis = importlib.import_module("redis.asyncio" if is_async else "redis")
        return getattr(redis.from_url(f"redis://{node}"), "mget" if call == "many" else call)
    sys.path.insert(0, system)
    client = getattr(importlib.import_module("cache"), "AsyncCache" if is_async else "Cache")
    return getattr(client(node), "get_many" if call == "many" else call)


async def run(function: Callable[..., Any], call: str, count: int, width: int) -> None:
    async def read_from(first: int) -> None:
        for number in range(first, count, width):
            check(await function(KEYS[number % 64]))

    if width > 1:
        await asyncio.gather(*map(read_from, range(width)))
        return
    for number in range(count):
        if call == "set":
            function(KEYS[number % 64], VALUE)
        else:
            check(function(KEYS)[-1] if call == "many" else function(KEYS[number % 64]))


async def measure(system: str, node: str, call: str, seconds: str, in_flight: str) -> float:
    width, count = int(in_flight), 0
    try:
        function = function_for(system, node, call, width > 1)
    except AttributeError:
        return float("nan")
    await run(function, call, STEP * width, width)  # It warms up.
    begun, ends = time.process_time(), time.monotonic() + int(seconds)
    while not count or time.monotonic() < ends:
        await run(function, call, STEP * width, width)
        count += STEP * width
    return 1e6 * (time.process_time() - begun) / count


if __name__ == "__main__":
    print(asyncio.run(measure(*sys.argv[1:])))
