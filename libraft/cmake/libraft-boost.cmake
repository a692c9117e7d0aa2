# Makes libraft::boost, the Boost headers that libraft uses. Those of the surrounding project go
# first. The build and the installed package both read this file.

# libraft_choose_boost([GLOBAL]) makes no target if it finds no Boost that is new enough. It is a
# macro, so that the caller gets the variables of find_package.
macro(libraft_choose_boost)
  set(libraft_boost "")
  if(TARGET boost_asio)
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
  if(libraft_boost AND NOT TARGET libraft::boost)
    add_library(libraft::boost INTERFACE IMPORTED ${ARGN})
    target_link_libraries(libraft::boost INTERFACE ${libraft_boost})
  endif()
endmacro()
