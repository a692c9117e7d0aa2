// Causes a link error if a program and the compiled library disagree about the layout of Asio's or
// the standard library's types.
//
// Each function that passes such a type to the library has an ABI tag that names the compile
// settings. If the linker cannot find `raft::Node::open[abi:boost_1_83_handler_tracking]`, the
// program is compiled with Boost 1.83 and BOOST_ASIO_ENABLE_HANDLER_TRACKING, and the library is
// not: compile both alike. Optimisation, sanitizers, NDEBUG and the choice of g++ or clang change
// no layout.
#pragma once

#include <libraft/version.hpp>

// _GLIBCXX_DEBUG changes the layout of all containers of the standard library.
#ifdef _GLIBCXX_DEBUG
#define LIBRAFT_STD_ABI [[gnu::abi_tag("glibcxx_debug")]]
#define LIBRAFT_ABI_DEBUG "_glibcxx_debug"
#elif defined(BOOST_ASIO_ENABLE_BUFFER_DEBUGGING)  // _GLIBCXX_DEBUG also enables this macro.
#define LIBRAFT_STD_ABI
#define LIBRAFT_ABI_DEBUG "_buffer_debugging"
#else
#define LIBRAFT_STD_ABI
#define LIBRAFT_ABI_DEBUG
#endif

#if defined(BOOST_ASIO_ENABLE_HANDLER_TRACKING) || defined(BOOST_ASIO_CUSTOM_HANDLER_TRACKING)
#define LIBRAFT_ABI_TRACKING "_handler_tracking"
#else
#define LIBRAFT_ABI_TRACKING
#endif

#if defined(BOOST_ASIO_DISABLE_EPOLL) && defined(BOOST_ASIO_HAS_IO_URING)
#define LIBRAFT_ABI_REACTOR "_io_uring"
#elif defined(BOOST_ASIO_DISABLE_EPOLL)
#define LIBRAFT_ABI_REACTOR "_disable_epoll"
#else
#define LIBRAFT_ABI_REACTOR
#endif

#if defined(BOOST_ASIO_DISABLE_THREADS) || defined(BOOST_DISABLE_THREADS)
#define LIBRAFT_ABI_THREADS "_disable_threads"
#elif defined(BOOST_ASIO_DISABLE_THREAD_KEYWORD_EXTENSION)
#define LIBRAFT_ABI_THREADS "_disable_thread_keyword"
#else
#define LIBRAFT_ABI_THREADS
#endif

#ifdef BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT
#define LIBRAFT_ABI_EXECUTOR "_ts_executor"
#else
#define LIBRAFT_ABI_EXECUTOR
#endif

#if defined(BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE) && \
    BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE != 2
#define LIBRAFT_ABI_CACHE "_cache_size_" BOOST_STRINGIZE(BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE)
#else
#define LIBRAFT_ABI_CACHE
#endif

// Use this tag only in headers that include Asio, because it expands to Boost's macros.
#define LIBRAFT_ASIO_ABI                                                                    \
  [[gnu::abi_tag(                                                                           \
      "boost_" BOOST_LIB_VERSION LIBRAFT_ABI_DEBUG LIBRAFT_ABI_TRACKING LIBRAFT_ABI_REACTOR \
          LIBRAFT_ABI_THREADS LIBRAFT_ABI_EXECUTOR LIBRAFT_ABI_CACHE)]]
