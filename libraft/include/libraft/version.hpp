// The release of libraft that these headers belong to.
#pragma once

#define LIBRAFT_VERSION_MAJOR 0
#define LIBRAFT_VERSION_MINOR 15
#define LIBRAFT_VERSION_PATCH 0

/// The release as one number, for `#if`: 1.2.3 is 10203.
#define LIBRAFT_VERSION \
  (LIBRAFT_VERSION_MAJOR * 10000 + LIBRAFT_VERSION_MINOR * 100 + LIBRAFT_VERSION_PATCH)
