# One library per layer, each with its own link line, so that a forbidden dependency does not even
# link. What users link is put together from the layers' objects at the end.

# raft_layer(NAME [QUICK] [TOGETHER] SOURCES ... USES ...) makes the library raft_NAME, for the
# archives and the tests. TOGETHER: the compiler reads all files at once, since their headers take
# longer than they do.
function(raft_layer name)
  cmake_parse_arguments(LAYER "QUICK;TOGETHER" "" "SOURCES;USES" ${ARGN})
  add_library(raft_${name} STATIC EXCLUDE_FROM_ALL ${LAYER_SOURCES})
  # A parent's include folders come after ours, since they may have a util/log.hpp too.
  target_include_directories(raft_${name} BEFORE PUBLIC
    ${PROJECT_SOURCE_DIR}/libraft/include ${PROJECT_SOURCE_DIR}/libraft/src)
  target_link_libraries(raft_${name} PUBLIC ${LAYER_USES} PRIVATE libraft_flags)
  set_target_properties(raft_${name} PROPERTIES
    UNITY_BUILD ${LAYER_TOGETHER} UNITY_BUILD_BATCH_SIZE 0)
  if(LAYER_QUICK)
    libraft_compile_quickly(raft_${name})
  else()
    libraft_precompile(raft_${name})
  endif()
endfunction()

foreach(folder util protocol core transport storage legacy replica server typed transport/tcp
               node/control node)
  add_subdirectory(src/${folder})
endforeach()
add_subdirectory(sim/sandbox)
add_subdirectory(sim)

# The public headers alone.
add_library(raft_util_headers INTERFACE)
target_include_directories(raft_util_headers INTERFACE ${PROJECT_SOURCE_DIR}/libraft/include)

if(LIBRAFT_INSTALL)  # Its cache variables also change where a parent installs its own files.
  include(GNUInstallDirs)
endif()

# raft_archive(NAME FILE LAYERS ...) makes libraft::NAME, the static archive libFILE.a of the
# objects of these layers. It is made of objects and not of links to the layers, so that neither
# libraft/src nor our warnings reach its users.
function(raft_archive name file)
  cmake_parse_arguments(ARCHIVE "" "" "LAYERS" ${ARGN})
  set(objects)
  foreach(layer ${ARCHIVE_LAYERS})
    list(APPEND objects $<TARGET_OBJECTS:raft_${layer}>)
  endforeach()
  add_library(libraft_${name} STATIC ${objects})
  if(NOT PROJECT_IS_TOP_LEVEL AND NOT LIBRAFT_INSTALL)  # A parent compiles only what it links.
    set_target_properties(libraft_${name} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  add_library(libraft::${name} ALIAS libraft_${name})
  set_target_properties(libraft_${name} PROPERTIES
    EXPORT_NAME ${name} OUTPUT_NAME ${file} LINKER_LANGUAGE CXX)
  target_compile_features(libraft_${name} INTERFACE cxx_std_20)
  target_include_directories(libraft_${name} INTERFACE
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/libraft/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
endfunction()

# The algorithm alone, for those who bring their own driver. It needs the standard library only.
raft_archive(core raft-cpp-core LAYERS util protocol core)
target_include_directories(libraft_core INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/libraft/src>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/libraft-core>)

# The simulator, for the tests of a user's own machine.
raft_archive(sim raft-cpp-sim
  LAYERS util protocol core wire storage replica server typed sandbox checkers sim)

# The whole library. Debian has a C library named libraft, hence the name of the file.
raft_archive(raft raft-cpp
  LAYERS util protocol core wire storage rocks legacy replica server typed net control node)
target_link_libraries(libraft_raft INTERFACE
  libraft::boost OpenSSL::SSL libraft::rocksdb Threads::Threads)

add_subdirectory(raftctl)

if(LIBRAFT_INSTALL)
  include(${PROJECT_SOURCE_DIR}/libraft/cmake/install.cmake)
endif()
