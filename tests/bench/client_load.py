"""client_load.py CLIENTS|redis NODE set|get|many COUNT: one load of clients.py, on one thread.

It prints the microseconds of processor time for one call, or nan if the client lacks the call.
"""
import importlib
import sys
import time

KEYS, VALUE = [f"key{number}" for number in range(64)], b"v" * 128


def measure(system: str, node: str, call: str, count: int) -> float:
    if system == "redis":
        cache = importlib.import_module("redis").from_url(f"redis://{node}")
        get_many = cache.mget
    else:
        sys.path.insert(0, system)
        cache = importlib.import_module("cache").Cache(node)
        get_many = getattr(cache, "get_many", None)
    if call == "many" and not get_many:
        return float("nan")

    def run(calls: int) -> None:
        for number in range(calls):
            if call == "set":
                cache.set(KEYS[number % 64], VALUE)
            elif (get_many(KEYS)[-1] if call == "many" else cache.get(KEYS[number % 64])) != VALUE:
                raise SystemExit("a read has returned a wrong value")

    run(64)
    begun = time.process_time()
    run(count)
    return 1e6 * (time.process_time() - begun) / count


if __name__ == "__main__":
    print(measure(sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])))
