# `cmake --install BUILD --component libraft`: headers, archives, CMake package, pkg-config file.
include(CMakePackageConfigHelpers)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/libraft)

install(TARGETS libraft_core libraft_sim libraft_raft EXPORT libraft-targets
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT libraft)
install(EXPORT libraft-targets NAMESPACE libraft:: DESTINATION ${package_dir} COMPONENT libraft)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/libraft/include/libraft
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libraft)
# The tool is a component of its own, and no part of the CMake package: a host may have either alone.
# A parent project installs it only if it has built it.
install(TARGETS libraft_raftctl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT raftctl OPTIONAL)
# libraft::core has headers of its own. They are kept apart: only who links it finds them.
foreach(layer util protocol core)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/libraft/src/${layer}
          DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/libraft-core COMPONENT libraft
          FILES_MATCHING PATTERN "*.hpp")
endforeach()

configure_package_config_file(
  ${PROJECT_SOURCE_DIR}/libraft/cmake/libraft-config.cmake.in
  ${PROJECT_BINARY_DIR}/libraft-config.cmake INSTALL_DESTINATION ${package_dir})
# A program that asks for an earlier release works with this one.
write_basic_package_version_file(
  ${PROJECT_BINARY_DIR}/libraft-config-version.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/libraft-config.cmake
              ${PROJECT_BINARY_DIR}/libraft-config-version.cmake
              ${PROJECT_SOURCE_DIR}/libraft/cmake/libraft-boost.cmake
              ${PROJECT_SOURCE_DIR}/libraft/cmake/libraft-inspect.cmake
              ${PROJECT_SOURCE_DIR}/libraft/cmake/libraft-rocksdb.cmake
        DESTINATION ${package_dir} COMPONENT libraft)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/libraft/cmake/rocksdb-probe
        DESTINATION ${package_dir} COMPONENT libraft)

if(IS_ABSOLUTE ${CMAKE_INSTALL_LIBDIR})
  set(pc_prefix ${CMAKE_INSTALL_PREFIX})
else()
  # A pkg-config file finds its prefix from where it lies, so that the tree can be moved.
  file(RELATIVE_PATH pc_prefix /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
  string(PREPEND pc_prefix [[${pcfiledir}/]])
endif()
set(pc_includedir [[${prefix}]])
set(pc_libdir [[${prefix}]])
# An absolute folder replaces the prefix.
cmake_path(APPEND pc_includedir ${CMAKE_INSTALL_INCLUDEDIR})
cmake_path(APPEND pc_libdir ${CMAKE_INSTALL_LIBDIR})
function(libraft_install_pc name library requires)
  configure_file(${PROJECT_SOURCE_DIR}/libraft/cmake/libraft-cpp.pc.in
                 ${PROJECT_BINARY_DIR}/${name}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/${name}.pc
          DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT libraft)
endfunction()
libraft_install_pc(libraft-cpp raft-cpp "rocksdb openssl")
libraft_install_pc(libraft-cpp-sim raft-cpp-sim "")
