"""traffic.py serial|concurrent SETTINGS: a Django site of outages.py.

It answers each line of its input with the number of its attempts, and the pages that have ended
since the last line.
"""
import asyncio
import itertools
import json
import sys
import threading
import time

from kvserver_client import RequestFailed
from kvserver_client.django import DjangoCache

mode, settings = sys.argv[1], json.loads(sys.argv[2])
cache = DjangoCache(settings["nodes"], {"OPTIONS": settings["options"]})
keys = itertools.cycle(f"{mode}{number}" for number in range(50))
attempts, pages = [], []
attempt = cache.client.attempt
cache.client.attempt = lambda *request: attempts.append(1) or attempt(*request)


def serve_in_turn():
    for key in keys:
        begun, failed = time.time(), 0
        for call in (lambda: cache.get(key), lambda: cache.set(key, "html")):
            try:
                call()
            except RequestFailed:
                failed += 1
        pages.append((begun, time.time(), failed))
        time.sleep(1 / settings["rate"])


async def page(key):
    begun, failed = time.time(), 0
    for call in (lambda: cache.aget(key), lambda: cache.aset(key, "html")):
        try:
            await call()
        except RequestFailed:
            failed += 1
    pages.append((begun, time.time(), failed))


async def serve_concurrently():
    tasks, begun = set(), time.monotonic()
    for number, key in enumerate(keys):
        await asyncio.sleep(begun + number / settings["rate"] - time.monotonic())
        tasks.add(task := asyncio.create_task(page(key)))
        task.add_done_callback(tasks.discard)


serve = serve_in_turn if mode == "serial" else lambda: asyncio.run(serve_concurrently())
threading.Thread(target=serve, daemon=True).start()
for _ in sys.stdin:
    ended = [pages.pop(0) for _ in range(len(pages))]
    print(json.dumps({"attempts": len(attempts), "pages": ended}), flush=True)
