# Makes libraft::rocksdb, the RocksDB that libraft links. A program must contain only one RocksDB,
# so that of the surrounding project goes first. The build and the installed package both read this
# file.

# The functions keep these policies, whatever version the surrounding project asks for.
cmake_policy(VERSION 3.19...3.25)
include(${CMAKE_CURRENT_LIST_DIR}/libraft-inspect.cmake)

# Sets `variable` to the project's RocksDB: a target, a list of library files, or nothing.
function(libraft_present_rocksdb variable)
  set(names RocksDB::rocksdb-shared RocksDB::rocksdb RocksDB::RocksDB ROCKSDB::ROCKSDB
            rocksdb::rocksdb rocksdb RocksDB rocksdb-shared)
  if(LIBRAFT_STATIC_ROCKSDB)
    list(FILTER names EXCLUDE REGEX "-shared$")
  endif()
  set(${variable} "" PARENT_SCOPE)
  foreach(name libraft::rocksdb ${LIBRAFT_ROCKSDB_TARGET} ${names})
    if(TARGET ${name})
      get_target_property(type ${name} TYPE)
      if(type MATCHES LIBRARY)  # An ExternalProject may have such a name too.
        set(${variable} ${name} PARENT_SCOPE)
        return()
      endif()
    endif()
  endforeach()
  foreach(name RocksDB_LINK_LIBRARIES ROCKSDB_LINK_LIBRARIES  # pkg_check_modules sets these.
               RocksDB_LIBRARIES ROCKSDB_LIBRARIES RocksDB_LIBRARY ROCKSDB_LIBRARY)
    if(${name})
      if(NOT (LIBRAFT_STATIC_ROCKSDB AND "${${name}}" MATCHES "librocksdb\\.so"))
        set(${variable} "${${name}}" PARENT_SCOPE)
      endif()
      return()
    endif()
  endforeach()
endfunction()

# Sets `variable` to the compression and other libraries that a static RocksDB needs, if RocksDB's
# package is installed beside it. Another CMake process reads the package, because its targets could
# collide with those that the project defines before or after libraft.
function(libraft_rocksdb_dependencies variable archive)
  set(${variable} "" PARENT_SCOPE)
  file(REAL_PATH ${archive} archive)
  get_filename_component(folder ${archive} DIRECTORY)
  if(NOT EXISTS ${folder}/cmake/rocksdb)
    return()
  endif()
  set(probe ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/libraft-rocksdb-probe)
  file(REMOVE_RECURSE ${probe})
  execute_process(
    COMMAND ${CMAKE_COMMAND} -S ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/rocksdb-probe -B ${probe}
            -G ${CMAKE_GENERATOR} -DCMAKE_MAKE_PROGRAM=${CMAKE_MAKE_PROGRAM}
            -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DCMAKE_TOOLCHAIN_FILE=${CMAKE_TOOLCHAIN_FILE}
            "-DCMAKE_PREFIX_PATH=${CMAKE_PREFIX_PATH}"
            -DRocksDB_DIR=${folder}/cmake/rocksdb -DARCHIVE=${archive}
    OUTPUT_QUIET ERROR_VARIABLE errors RESULT_VARIABLE status)
  if(status EQUAL 0)
    file(READ ${probe}/libraries.txt libraries)
    set(${variable} "${libraries}" PARENT_SCOPE)
  else()
    message(VERBOSE "libraft cannot tell which libraries ${archive} needs:\n${errors}")
  endif()
endfunction()

# Sets `variable` to the folders that have or will have the headers of this RocksDB, if known.
function(libraft_rocksdb_headers variable library)
  set(own "")
  set(in_source "")
  if(TARGET "${library}")
    libraft_include_folders(own ${library})
    # In its own source tree, an older RocksDB does not pass on its include folder.
    get_property(source TARGET ${library} PROPERTY SOURCE_DIR)
    set(in_source ${source}/include)
  endif()
  set(named ${RocksDB_INCLUDE_DIRS} ${ROCKSDB_INCLUDE_DIRS} ${RocksDB_INCLUDE_DIR}
            ${ROCKSDB_INCLUDE_DIR})
  libraft_folder_with(headers rocksdb/version.h ${own} ${in_source} ${named})
  if(NOT headers)
    libraft_make_build_folders(headers ${own} ${named})
  endif()
  set(${variable} "${headers}" PARENT_SCOPE)
endfunction()

# Sets `variable` to the reason why libraft refuses this version, or to nothing.
function(libraft_check_rocksdb variable version place)
  set(reason "")
  if(version VERSION_LESS 7.8)
    set(reason "libraft needs RocksDB 7.8 or newer, but ${place} has ${version}.")
  endif()
  # A merge that cannot read a table drops data without an error (RocksDB's pull request 11782). The
  # fault came with 8.1, and 8.3.3, 8.5.1 and 8.6.3 mend it on their branches.
  if((version VERSION_GREATER_EQUAL 8.1 AND version VERSION_LESS 8.3.3) OR
     (version VERSION_GREATER_EQUAL 8.4 AND version VERSION_LESS 8.5.1) OR
     (version VERSION_GREATER_EQUAL 8.6 AND version VERSION_LESS 8.6.3))
    string(CONCAT reason
      "RocksDB ${version} can lose data when it merges files after a read error. "
      "Use 7.8 to 8.0, or 8.6.3 or newer, instead of the one in ${place}.")
  endif()
  set(${variable} "${reason}" PARENT_SCOPE)
endfunction()

# RocksDB defines a static and a shared target. If the project's targets link only the one that
# libraft has not chosen, libraft changes over. This runs when the project has defined its targets.
function(libraft_follow_linked_rocksdb)
  get_target_property(chosen libraft::rocksdb INTERFACE_LINK_LIBRARIES)
  set(other "${chosen}-shared")
  string(REPLACE "-shared-shared" "" other "${other}")
  set(linked "")
  set(shared_libraries "")
  set(folders ${CMAKE_CURRENT_SOURCE_DIR})
  while(folders)
    list(POP_FRONT folders folder)
    get_directory_property(below DIRECTORY ${folder} SUBDIRECTORIES)
    get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    if("${chosen}" IN_LIST targets)  # What RocksDB's own tools link does not count.
      continue()
    endif()
    list(APPEND folders ${below})
    foreach(target ${targets})
      get_property(own TARGET ${target} PROPERTY LINK_LIBRARIES)
      get_property(passed_on TARGET ${target} PROPERTY INTERFACE_LINK_LIBRARIES)
      list(APPEND linked ${own} ${passed_on})
      get_property(type TARGET ${target} PROPERTY TYPE)
      if(type MATCHES "SHARED|MODULE")
        list(APPEND shared_libraries ${target})
      endif()
    endforeach()
  endwhile()
  if("${chosen}" IN_LIST linked OR NOT "${other}" IN_LIST linked)
    return()
  endif()
  # The static RocksDB is seldom position-independent, so libraft brings it into no shared library.
  if(chosen MATCHES "-shared$")
    foreach(target ${shared_libraries})
      get_property(own TARGET ${target} PROPERTY LINK_LIBRARIES)
      libraft_link_closure(contents ${own})
      if(libraft::raft IN_LIST contents AND NOT "${other}" IN_LIST contents)
        return()
      endif()
    endforeach()
  endif()
  set_target_properties(libraft::rocksdb PROPERTIES INTERFACE_LINK_LIBRARIES ${other})
endfunction()

# libraft_choose_rocksdb([GLOBAL]) makes no target if it finds no RocksDB, or refuses the one that
# it finds. Besides the variables of find_package, it sets
#   libraft_rocksdb_release: MAJOR.MINOR, or nothing if the version is not known before the build;
#   libraft_rocksdb_refusal: the reason for a refusal, or nothing.
function(libraft_choose_rocksdb)
  set(libraft_rocksdb_refusal "" PARENT_SCOPE)
  libraft_expect_target(LIBRAFT_ROCKSDB_TARGET)
  libraft_present_rocksdb(library)
  # The project's own find module goes before the variables that it has cached in an earlier run.
  if(NOT TARGET "${library}" AND NOT RocksDB_FOUND AND NOT ROCKSDB_FOUND)
    set(mode MODULE)
    if(CMAKE_FIND_PACKAGE_PREFER_CONFIG)
      set(mode "")
    endif()
    set(is_required "${CMAKE_REQUIRE_FIND_PACKAGE_RocksDB}")
    set(CMAKE_REQUIRE_FIND_PACKAGE_RocksDB OFF)  # Only the last search must succeed.
    find_package(RocksDB ${mode} QUIET ${ARGN})
    set(CMAKE_REQUIRE_FIND_PACKAGE_RocksDB "${is_required}")
    libraft_present_rocksdb(library)
  endif()
  if(NOT library)
    find_package(RocksDB CONFIG QUIET ${ARGN})
    libraft_present_rocksdb(library)
  endif()
  # The caller gets the results, but not the other settings that RocksDB's package changes.
  get_cmake_property(results VARIABLES)
  list(FILTER results INCLUDE REGEX "^(RocksDB|ROCKSDB)_")
  foreach(result ${results})
    if(NOT "${${result}}" STREQUAL "$CACHE{${result}}")
      set(${result} "${${result}}" PARENT_SCOPE)
    endif()
  endforeach()
  if(NOT library)
    return()
  endif()

  libraft_rocksdb_headers(headers "${library}")
  set(version "${RocksDB_VERSION}")
  set(place "${library}")
  if(headers AND EXISTS "${headers}/rocksdb/version.h")
    file(STRINGS ${headers}/rocksdb/version.h numbers REGEX "^#define ROCKSDB_(MAJOR|MINOR|PATCH) ")
    string(REGEX MATCHALL "[0-9]+" numbers "${numbers}")
    list(JOIN numbers . version)
    set(place ${headers})
  endif()
  set(refusal "")
  list(GET library 0 file)
  if(IS_ABSOLUTE ${file} AND NOT EXISTS ${file})
    string(CONCAT refusal "The project's RocksDB, ${file}, is not built yet. Make a target for it "
                          "that libraft can wait for, and name it in LIBRAFT_ROCKSDB_TARGET.")
  elseif(version)
    libraft_check_rocksdb(refusal ${version} "${place}")
  endif()
  string(REGEX MATCH "^[0-9]+\\.[0-9]+" release "${version}")
  set(libraft_rocksdb_release "${release}" PARENT_SCOPE)
  set(libraft_rocksdb_refusal "${refusal}" PARENT_SCOPE)
  if(refusal OR TARGET libraft::rocksdb)
    return()
  endif()

  if(file MATCHES "^/.*\\.a$")
    libraft_rocksdb_dependencies(dependencies ${file})
    list(APPEND library ${dependencies})
  endif()
  add_library(libraft::rocksdb INTERFACE IMPORTED ${ARGN})
  target_link_libraries(libraft::rocksdb INTERFACE ${library})
  target_include_directories(libraft::rocksdb INTERFACE ${headers})

  set(scope ${CMAKE_CURRENT_SOURCE_DIR})
  if(ARGN)
    set(scope ${CMAKE_SOURCE_DIR})
  endif()
  if(NOT LIBRAFT_ROCKSDB_TARGET AND NOT LIBRAFT_STATIC_ROCKSDB)
    cmake_language(DEFER DIRECTORY ${scope} CALL libraft_follow_linked_rocksdb)
  endif()
  if(NOT libraft_FIND_QUIETLY)
    # Without EVAL, the deferred call would read `version` after this function has returned.
    cmake_language(EVAL CODE
      "cmake_language(DEFER DIRECTORY \${scope} CALL libraft_print_choice RocksDB [[${version}]])")
  endif()
endfunction()
