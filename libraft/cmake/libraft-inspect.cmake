# Reads the targets of the surrounding project, for the choice of RocksDB and Boost.

# The functions keep these policies, whatever version the surrounding project asks for.
cmake_policy(VERSION 3.19...3.25)

# libraft_link_closure(VARIABLE ITEM...) lists the items and all that their targets pass on.
function(libraft_link_closure variable)
  set(pending "${ARGN}")
  set(seen "")
  while(pending)
    list(POP_FRONT pending item)
    string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" item "${item}")
    if(NOT item IN_LIST seen)
      list(APPEND seen ${item})
      if(TARGET "${item}")
        get_property(linked TARGET ${item} PROPERTY INTERFACE_LINK_LIBRARIES)
        list(APPEND pending ${linked})
      endif()
    endif()
  endwhile()
  set(${variable} "${seen}" PARENT_SCOPE)
endfunction()

# libraft_include_folders(VARIABLE ITEM...) lists the include folders of the items that are targets.
function(libraft_include_folders variable)
  set(folders "")
  foreach(item ${ARGN})
    if(TARGET ${item})
      get_property(own TARGET ${item} PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
      list(APPEND folders ${own})
    endif()
  endforeach()
  list(TRANSFORM folders REPLACE "^\\$<BUILD_INTERFACE:(.*)>$" "\\1")
  set(${variable} "${folders}" PARENT_SCOPE)
endfunction()

# libraft_folder_with(VARIABLE FILE FOLDER...) gives the first folder that has the file, or nothing.
function(libraft_folder_with variable file)
  set(${variable} "" PARENT_SCOPE)
  foreach(folder ${ARGN})
    if(EXISTS ${folder}/${file})
      set(${variable} ${folder} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# libraft_make_build_folders(VARIABLE FOLDER...) creates and lists the folders that are inside the
# build tree. An external project fills them later, but an imported target needs them to exist now.
function(libraft_make_build_folders variable)
  set(made "")
  foreach(folder ${ARGN})
    string(FIND ${folder} ${CMAKE_BINARY_DIR}/ position)
    if(position EQUAL 0)
      file(MAKE_DIRECTORY ${folder})
      list(APPEND made ${folder})
    endif()
  endforeach()
  set(${variable} "${made}" PARENT_SCOPE)
endfunction()

# Fails if the variable is set, but names no target.
function(libraft_expect_target variable)
  if(${variable} AND NOT TARGET "${${variable}}")
    message(FATAL_ERROR "${variable} is ${${variable}}, but there is no such target. "
                        "Define it before you add or find libraft.")
  endif()
endfunction()

# Prints what libraft::rocksdb or libraft::boost stands for.
function(libraft_print_choice package version)
  string(TOLOWER libraft::${package} target)
  string(TOUPPER LIBRAFT_${package}_TARGET override)
  get_target_property(libraries ${target} INTERFACE_LINK_LIBRARIES)
  list(GET libraries 0 library)
  string(STRIP "${package} ${version}" name)
  message(STATUS "libraft uses ${name}: ${library} (override with ${override})")
endfunction()
