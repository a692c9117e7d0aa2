# Finds what libraft is built on. Whatever is missing is named by the package that has it.

include(${CMAKE_CURRENT_LIST_DIR}/libraft-boost.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/libraft-rocksdb.cmake)

# libraft_report_missing(WHAT DEBIAN_PACKAGES [ADVICE])
function(libraft_report_missing what debian_packages)
  list(JOIN what " " what)
  message(FATAL_ERROR "libraft needs ${what}, which was not found.\n"
                      "Debian and Ubuntu: apt-get install ${debian_packages}\n" ${ARGN})
endfunction()

# libraft_require(PACKAGE DEBIAN_PACKAGES [arguments of find_package ...])
# The targets are global, so that a project that contains this one can link them too.
macro(libraft_require package debian_packages)
  find_package(${package} ${ARGN} QUIET GLOBAL)
  if(NOT ${package}_FOUND)
    set(libraft_wanted ${package} ${ARGN})
    libraft_report_missing("${libraft_wanted}" "${debian_packages}"
                           "${${package}_NOT_FOUND_MESSAGE}")
  endif()
endmacro()

libraft_choose_boost(GLOBAL)
if(NOT TARGET libraft::boost OR (libraft_boost_release AND libraft_boost_release VERSION_LESS 1.81))
  libraft_report_missing("Boost 1.81"
    "libboost1.81-dev (or libboost-dev where that is 1.81 or newer)"
    "If your project has a target for Boost, name it in LIBRAFT_BOOST_TARGET.")
endif()
# All our targets read this Boost, and never another one that the compiler finds by itself.
if(NOT LIBRAFT_BOOST_TARGET)
  target_include_directories(libraft_flags SYSTEM INTERFACE ${Boost_INCLUDE_DIRS})
endif()
# The parent's target may also define macros that configure Asio.
if(LIBRAFT_BOOST_TARGET OR NOT PROJECT_IS_TOP_LEVEL)
  target_link_libraries(libraft_flags INTERFACE libraft::boost)
endif()

libraft_choose_rocksdb(GLOBAL)
if(libraft_rocksdb_refusal)
  message(FATAL_ERROR "${libraft_rocksdb_refusal}")
elseif(NOT TARGET libraft::rocksdb)
  libraft_report_missing(RocksDB "librocksdb-dev" "${RocksDB_NOT_FOUND_MESSAGE}\n"
    "If your project has a target for RocksDB, name it in LIBRAFT_ROCKSDB_TARGET. "
    "LIBRAFT_STATIC_ROCKSDB rules out a shared library.")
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
