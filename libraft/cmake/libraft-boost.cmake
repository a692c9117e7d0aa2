# Makes libraft::boost, the Boost headers that libraft uses. Those of the surrounding project go
# first. The build and the installed package both read this file.

include(${CMAKE_CURRENT_LIST_DIR}/libraft-inspect.cmake)

# Sets `variable` to MAJOR.MINOR of the Boost that the targets supply, or to nothing if its headers
# cannot be read before the build.
function(libraft_read_boost variable targets)
  libraft_link_closure(targets ${targets})
  libraft_include_folders(folders ${targets})
  libraft_folder_with(headers boost/version.hpp ${folders})
  set(release "")
  if(headers)
    file(STRINGS ${headers}/boost/version.hpp line REGEX "^#define BOOST_LIB_VERSION ")
    string(REGEX REPLACE ".*\"([0-9]+)_([0-9]+).*" "\\1.\\2" release "${line}")
  else()
    libraft_make_build_folders(made ${folders})
  endif()
  set(${variable} "${release}" PARENT_SCOPE)
endfunction()

# libraft_choose_boost([GLOBAL]) sets libraft_boost_release, and makes no target if it finds no
# Boost that is new enough. It is a macro, so that the caller gets the variables of find_package.
macro(libraft_choose_boost)
  libraft_expect_target(LIBRAFT_BOOST_TARGET)
  set(libraft_boost "")
  if(LIBRAFT_BOOST_TARGET)
    set(libraft_boost ${LIBRAFT_BOOST_TARGET})
  elseif(TARGET boost_asio AND TARGET Boost::asio AND TARGET Boost::smart_ptr)
    # In Boost's own source tree each library has an include folder, and Boost::headers has none.
    set(libraft_boost Boost::asio Boost::smart_ptr)
  elseif(NOT TARGET Boost::headers AND NOT TARGET Boost::boost)
    find_package(Boost 1.81 QUIET ${ARGN})
    if(Boost_FOUND)
      set(libraft_boost Boost::headers)
    endif()
  elseif(Boost_VERSION_STRING AND Boost_VERSION_STRING VERSION_LESS 1.81)
    # With Boost 1.74, the default of Debian 12, coroutines compile neither on g++ 12 nor on clang 14.
    message(STATUS "The project's Boost ${Boost_VERSION_STRING} is too old for libraft")
  elseif(TARGET Boost::headers)
    set(libraft_boost Boost::headers)
  else()
    set(libraft_boost Boost::boost)
  endif()
  libraft_read_boost(libraft_boost_release "${libraft_boost}")
  if(NOT libraft_boost_release AND NOT LIBRAFT_BOOST_TARGET)
    string(REGEX MATCH "^[0-9]+[.][0-9]+" libraft_boost_release "${Boost_VERSION_STRING}")
  endif()
  if(libraft_boost AND NOT TARGET libraft::boost)
    add_library(libraft::boost INTERFACE IMPORTED ${ARGN})
    target_link_libraries(libraft::boost INTERFACE ${libraft_boost})
    if(NOT libraft_FIND_QUIETLY)
      libraft_print_choice(Boost "${libraft_boost_release}")
    endif()
  endif()
endmacro()
