# recipes_client.py NAME NODE...: works until the file "enough" is there. Adding under a lock must
# give the same sum as counting does; twenty requests are allowed, whoever asks.
import importlib.util, os, sys, time
package = importlib.util.spec_from_file_location("kvserver_client", os.path.abspath("__init__.py"))
sys.modules[package.name] = importlib.util.module_from_spec(package)  # As if pip had installed it.
package.loader.exec_module(sys.modules[package.name])
import show  # The examples of docs/server/clients.md.
from cache import Cache
from recipes import Lock, NearCache, is_allowed

cache = Cache(*sys.argv[2:], patience=60)
near = NearCache("sum/", *sys.argv[2:])
while not os.path.exists("enough"):
    with Lock(cache, "sum") as lock:
        lock.set("sum/locked", str(int(cache.get("sum/locked") or 0) + 1))
    cache.incr("sum/counted")
    near.get("sum/locked")
    if is_allowed(cache, "ann", limit=20, seconds=3600): cache.incr("allowed")

end = time.monotonic() + 20
while near.get("sum/locked") != cache.get("sum/locked"):
    assert time.monotonic() < end, "the near cache keeps an old value"
    time.sleep(0.01)
