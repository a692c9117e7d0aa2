"""Reads the keys out of a backup (docs/internals/storage-format.md)."""
import io
import struct

from model import Item
from rig.checks import expect

ITEM = struct.Struct("<QQQ8x")


def items_in(backup):
    stream = io.BytesIO(backup)

    def take(layout):
        data = stream.read(struct.calcsize(layout))
        expect(len(data) == struct.calcsize(layout), "the backup ends early")
        return struct.unpack(layout, data)

    expect(take("<8sx") == (b"RAFTSNAP",), "the backup is no snapshot file")
    for _ in ("meta", "sessions"):
        stream.seek(*take("<I"), io.SEEK_CUR)
    expect(take("<7sx") == (b"raftmap",), "the backup holds no map")
    items, records = {}, 0
    while key_bytes := take("<H")[0]:
        key, value = take(f"{key_bytes}s{take('<I')[0]}s")
        records += 1
        if key.startswith(b"d"):
            items[key[1:].decode()] = Item(value[ITEM.size:].decode(), *ITEM.unpack_from(value))
    expect(take("<Q4x") == (records,), "the backup has fewer records than it counts")
    return items
