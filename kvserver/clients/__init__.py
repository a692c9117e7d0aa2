"""The client of kvserver and its recipes. pyproject.toml installs this folder as a package."""
from .cache import (AsyncCache, AsyncWatch, Cache, CacheError, ConditionFailed, Entry, Event,
                    Listing, RequestFailed, Response, Result, Watch)
from .lock import AsyncLock, Lock, LockLost
from .recipes import NearCache, Quota, count_request, is_allowed

__all__ = ["AsyncCache", "AsyncLock", "AsyncWatch", "Cache", "CacheError", "ConditionFailed",
           "Entry", "Event", "Listing", "Lock", "LockLost", "NearCache", "Quota", "RequestFailed",
           "Response", "Result", "Watch", "count_request", "is_allowed"]
