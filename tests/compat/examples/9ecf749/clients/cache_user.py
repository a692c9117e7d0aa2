"""Uses all that the package kvserver_client of release 9ecf749 added."""
import asyncio

from kvserver_client import AsyncCache


async def main():
    async with AsyncCache(batch_reads=True, patience=240, timeout=30) as cache:
        await cache.set("py/a", "a")
        await cache.set(b"py/\xff", "b")
        values = await asyncio.gather(*map(cache.get, (b"py/\xff", "py/absent", "py/a")))
        assert values == [b"b", None, b"a"], values


asyncio.run(main())
print("done")
