# Links the executable kvserver with the system's jemalloc if it can, and names the allocator.
# Sets kvserver_jemalloc, which is the library's path or empty.
option(LIBRAFT_KVSERVER_JEMALLOC "Link kvserver with jemalloc, if that is installed" ON)

set(kvserver_jemalloc "" CACHE INTERNAL "")
if(NOT LIBRAFT_KVSERVER_JEMALLOC)
  message(STATUS "kvserver's allocator: the system's, since LIBRAFT_KVSERVER_JEMALLOC is off")
  return()
elseif(LIBRAFT_SANITIZE OR CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
  message(STATUS "kvserver's allocator: the system's or the sanitizer's")
  return()
endif()

find_library(jemalloc_library libjemalloc.so NO_CACHE)
find_path(jemalloc_headers jemalloc/jemalloc.h NO_CACHE)
set(jemalloc_works FALSE)
if(jemalloc_library AND jemalloc_headers)
  # Older releases are not tested, and a jemalloc with prefixed names does not replace malloc.
  try_compile(jemalloc_works SOURCE_FROM_CONTENT jemalloc.cpp [[
    #include <jemalloc/jemalloc.h>
    static_assert(JEMALLOC_VERSION_MAJOR * 100 + JEMALLOC_VERSION_MINOR >= 503);
    int main() { return mallctl("epoch", nullptr, nullptr, nullptr, 0); }]]
    CMAKE_FLAGS -DINCLUDE_DIRECTORIES=${jemalloc_headers} LINK_LIBRARIES ${jemalloc_library} NO_CACHE)
endif()
if(NOT jemalloc_works)
  message(STATUS "kvserver's allocator: the system's, since jemalloc 5.3 or newer was not found "
                 "(Debian and Ubuntu: apt-get install libjemalloc-dev)")
  return()
endif()

message(STATUS "kvserver's allocator: jemalloc (${jemalloc_library})")
set(kvserver_jemalloc ${jemalloc_library} CACHE INTERNAL "")
target_sources(kvserver PRIVATE jemalloc.cpp)
# jemalloc has an operator new that bypasses malloc(), and with it heap profilers and checkers. The
# C++ library comes first, so that its operator is used.
target_link_libraries(kvserver PRIVATE stdc++ ${jemalloc_library})
