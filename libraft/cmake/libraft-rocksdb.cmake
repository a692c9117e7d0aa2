# Makes libraft::rocksdb, the RocksDB that libraft links. A program must contain only one RocksDB,
# so that of the surrounding project goes first. The build and the installed package both read this
# file.

# The functions keep these policies, whatever version the surrounding project asks for.
cmake_policy(VERSION 3.19...3.25)

# Sets `variable` to the project's RocksDB: a target, a list of library files, or nothing.
function(libraft_present_rocksdb variable)
  set(names RocksDB::rocksdb-shared RocksDB::rocksdb RocksDB::RocksDB ROCKSDB::ROCKSDB
            rocksdb::rocksdb rocksdb RocksDB rocksdb-shared)
  if(LIBRAFT_STATIC_ROCKSDB)
    list(FILTER names EXCLUDE REGEX "-shared$")
  endif()
  if(LIBRAFT_ROCKSDB_TARGET AND NOT TARGET ${LIBRAFT_ROCKSDB_TARGET})
    message(FATAL_ERROR "LIBRAFT_ROCKSDB_TARGET is ${LIBRAFT_ROCKSDB_TARGET}, but there is no such "
                        "target. Define it before you add or find libraft.")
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
      set(${variable} "${${name}}" PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# Sets `variable` to the folder with the headers of this RocksDB, or to nothing if none is known.
function(libraft_rocksdb_headers variable library)
  set(folders "")
  if(TARGET "${library}")
    get_property(folders TARGET ${library} PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
    list(TRANSFORM folders REPLACE "^\\$<BUILD_INTERFACE:(.*)>$" "\\1")
    # In its own source tree, an older RocksDB does not pass on its include folder.
    get_property(source TARGET ${library} PROPERTY SOURCE_DIR)
    list(APPEND folders ${source}/include)
  endif()
  set(${variable} "" PARENT_SCOPE)
  foreach(folder ${folders} ${RocksDB_INCLUDE_DIRS} ${ROCKSDB_INCLUDE_DIRS} ${RocksDB_INCLUDE_DIR}
                 ${ROCKSDB_INCLUDE_DIR})
    if(EXISTS ${folder}/rocksdb/version.h)
      set(${variable} ${folder} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

function(libraft_check_rocksdb version place)
  if(version VERSION_LESS 7.8)
    message(FATAL_ERROR "libraft needs RocksDB 7.8 or newer; ${place} has ${version}.")
  endif()
  # A merge that cannot read a table drops data without an error (RocksDB's pull request 11782). The
  # fault came with 8.1, and 8.3.3, 8.5.1 and 8.6.3 mend it on their branches.
  if((version VERSION_GREATER_EQUAL 8.1 AND version VERSION_LESS 8.3.3) OR
     (version VERSION_GREATER_EQUAL 8.4 AND version VERSION_LESS 8.5.1) OR
     (version VERSION_GREATER_EQUAL 8.6 AND version VERSION_LESS 8.6.3))
    message(FATAL_ERROR
      "RocksDB ${version} can lose data when it merges files after a read error. "
      "Use 7.8 to 8.0, or 8.6.3 or newer, instead of the one in ${place}.")
  endif()
endfunction()

# RocksDB defines a static and a shared target. If the project's targets link only the one that
# libraft has not chosen, libraft changes over. This runs when the project has defined its targets.
function(libraft_follow_linked_rocksdb)
  get_target_property(chosen libraft::rocksdb INTERFACE_LINK_LIBRARIES)
  set(other "${chosen}-shared")
  string(REPLACE "-shared-shared" "" other "${other}")
  set(linked "")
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
    endforeach()
  endwhile()
  if("${other}" IN_LIST linked AND NOT "${chosen}" IN_LIST linked)
    set_target_properties(libraft::rocksdb PROPERTIES INTERFACE_LINK_LIBRARIES ${other})
  endif()
endfunction()

# libraft_choose_rocksdb([GLOBAL]) makes no target if it finds no RocksDB. It sets
# libraft_rocksdb_release to MAJOR.MINOR, or to nothing if the version is not known before the build.
function(libraft_choose_rocksdb)
  libraft_present_rocksdb(library)
  # The project's own find module goes before the variables that it has cached in an earlier run.
  if(NOT TARGET "${library}" AND NOT RocksDB_FOUND AND NOT ROCKSDB_FOUND)
    set(mode MODULE)
    if(CMAKE_FIND_PACKAGE_PREFER_CONFIG)
      set(mode "")
    endif()
    find_package(RocksDB ${mode} QUIET ${ARGN})
    libraft_present_rocksdb(library)
  endif()
  if(NOT library)
    find_package(RocksDB CONFIG QUIET ${ARGN})
    libraft_present_rocksdb(library)
  endif()
  if(NOT library)
    return()
  endif()
  list(GET library 0 file)
  if(IS_ABSOLUTE ${file} AND NOT EXISTS ${file})
    message(FATAL_ERROR "The project's RocksDB, ${file}, is not built yet. Make a target for it "
                        "that libraft can wait for, and name it in LIBRAFT_ROCKSDB_TARGET.")
  endif()

  libraft_rocksdb_headers(headers "${library}")
  set(version "${RocksDB_VERSION}")
  set(place "${library}")
  if(headers)
    file(STRINGS ${headers}/rocksdb/version.h numbers REGEX "^#define ROCKSDB_(MAJOR|MINOR|PATCH) ")
    string(REGEX MATCHALL "[0-9]+" numbers "${numbers}")
    list(JOIN numbers . version)
    set(place ${headers})
  endif()
  if(version)
    libraft_check_rocksdb(${version} "${place}")
  endif()
  string(REGEX MATCH "^[0-9]+\\.[0-9]+" release "${version}")
  set(libraft_rocksdb_release "${release}" PARENT_SCOPE)

  if(TARGET libraft::rocksdb)
    return()
  endif()
  add_library(libraft::rocksdb INTERFACE IMPORTED ${ARGN})
  target_link_libraries(libraft::rocksdb INTERFACE ${library})
  target_include_directories(libraft::rocksdb INTERFACE ${headers})
  if(NOT LIBRAFT_ROCKSDB_TARGET AND NOT LIBRAFT_STATIC_ROCKSDB)
    set(scope ${CMAKE_CURRENT_SOURCE_DIR})
    if(ARGN)
      set(scope ${CMAKE_SOURCE_DIR})
    endif()
    cmake_language(DEFER DIRECTORY ${scope} CALL libraft_follow_linked_rocksdb)
  endif()
endfunction()
