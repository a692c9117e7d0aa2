"""The client of kvserver and its recipes. pyproject.toml installs this folder as a package."""
from .cache import (Cache, CacheError, ConditionFailed, Entry, Event, Listing, RequestFailed,
                    Response, Result, Watch)
from .recipes import Lock, NearCache, is_allowed

__all__ = ["Cache", "CacheError", "ConditionFailed", "Entry", "Event", "Listing", "Lock",
           "NearCache", "RequestFailed", "Response", "Result", "Watch", "is_allowed"]
