# Finds what libraft is built on. Whatever is missing is named by the package that has it.

# libraft_require(PACKAGE DEBIAN_PACKAGES [arguments of find_package ...])
# The targets are global, so that a project that contains this one can link them too.
macro(libraft_require package debian_packages)
  find_package(${package} ${ARGN} QUIET GLOBAL)
  if(NOT ${package}_FOUND)
    set(libraft_wanted ${package} ${ARGN})
    list(JOIN libraft_wanted " " libraft_wanted)
    message(FATAL_ERROR
      "libraft needs ${libraft_wanted}, which was not found.\n"
      "Debian and Ubuntu: apt-get install ${debian_packages}\n"
      "${${package}_NOT_FOUND_MESSAGE}")
  endif()
endmacro()

# With Boost 1.74, the default of Debian 12, coroutines compile neither on g++ 12 nor on clang 14.
libraft_require(Boost "libboost1.81-dev (or libboost-dev where that is 1.81 or newer)" 1.81)
# All our targets read this Boost, and never another one that the compiler finds by itself.
target_include_directories(libraft_flags SYSTEM INTERFACE ${Boost_INCLUDE_DIRS})
libraft_require(RocksDB "librocksdb-dev")
# Not as an argument of find_package, which would refuse a newer major version.
if(RocksDB_VERSION VERSION_LESS 7.8)
  message(FATAL_ERROR "libraft needs RocksDB 7.8 or newer; ${RocksDB_DIR} has ${RocksDB_VERSION}.")
endif()
# A merge that cannot read a table drops data without an error (RocksDB's pull request 11782). The
# fault came with 8.1, and 8.3.3, 8.5.1 and 8.6.3 mend it on their branches.
if((RocksDB_VERSION VERSION_GREATER_EQUAL 8.1 AND RocksDB_VERSION VERSION_LESS 8.3.3) OR
   (RocksDB_VERSION VERSION_GREATER_EQUAL 8.4 AND RocksDB_VERSION VERSION_LESS 8.5.1) OR
   (RocksDB_VERSION VERSION_GREATER_EQUAL 8.6 AND RocksDB_VERSION VERSION_LESS 8.6.3))
  message(FATAL_ERROR
    "RocksDB ${RocksDB_VERSION} can lose data when it merges files after a read error. "
    "Use 7.8 to 8.0, or 8.6.3 or newer, instead of the one in ${RocksDB_DIR}.")
endif()
libraft_require(OpenSSL "libssl-dev")
libraft_require(Threads "libc6-dev")

if(LIBRAFT_BUILD_KVSERVER OR LIBRAFT_BUILD_RAFT_SIM)
  libraft_require(Boost
    "libboost-program-options1.81-dev (or libboost-program-options-dev where that is 1.81 or newer)"
    1.81 COMPONENTS program_options)
endif()
if(LIBRAFT_BUILD_TESTS)
  set(Catch2_NOT_FOUND_MESSAGE "It is for the tests only: -DLIBRAFT_BUILD_TESTS=OFF does without.")
  libraft_require(Catch2 "catch2")
endif()
