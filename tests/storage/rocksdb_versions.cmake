# Which versions of RocksDB the build accepts. Run with cmake -P.
cmake_minimum_required(VERSION 3.25)

# With a version, this script stands in for a project that has found it.
if(DEFINED RocksDB_VERSION)
  macro(find_package package)
    set(${package}_FOUND TRUE)
  endmacro()
  macro(target_include_directories)
  endmacro()
  include(${CMAKE_CURRENT_LIST_DIR}/../../libraft/cmake/packages.cmake)
  return()
endif()

function(expect wanted)
  foreach(version IN LISTS ARGN)
    execute_process(
      COMMAND ${CMAKE_COMMAND} -DRocksDB_VERSION=${version} -P ${CMAKE_CURRENT_LIST_FILE}
      OUTPUT_QUIET ERROR_VARIABLE message)
    if(NOT message MATCHES "${wanted}")
      message(SEND_ERROR "RocksDB ${version}: expected \"${wanted}\", got \"${message}\"")
    endif()
  endforeach()
endfunction()

expect("^$" 7.8.3 7.10.2 8.0.0 8.3.3 8.5.1 8.5.4 8.6.3 8.9.1 8.10.0 11.0.4)
expect("7.8 or newer" 7.7.8)
expect("can lose data" 8.1.0 8.1.1 8.3.2 8.4.0 8.5.0 8.6.0 8.6.2)
