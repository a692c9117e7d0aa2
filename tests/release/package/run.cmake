# One way of using the library, from its sources or its installed files to a program that counts.
# Catches: a header that is not installed, a usage requirement that only our own build has, a
# setting that leaks into the user's project, a name that collides with Debian's libraft.

include(${FOLDER}/settings.cmake)
set(prefix ${FOLDER}/prefix)
set(work ${FOLDER}/${WAY})

function(run)
  execute_process(COMMAND ${ARGN} COMMAND_ECHO STDOUT COMMAND_ERROR_IS_FATAL ANY)
endfunction()

# The second run finds what the first one left on disk.
function(expect_counting program)
  file(REMOVE_RECURSE ${work}/data)
  foreach(expected 1 2 3)
    execute_process(COMMAND ${program} ${work}/data OUTPUT_VARIABLE printed TIMEOUT 20
                    OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    if(NOT printed STREQUAL expected)
      message(FATAL_ERROR "run ${expected} of ${program} printed '${printed}'")
    endif()
  endforeach()
  file(REMOVE_RECURSE ${work}/data)
endfunction()

function(pkg_config_flags variable name)
  file(GLOB_RECURSE pc ${prefix}/${name}.pc)
  cmake_path(GET pc PARENT_PATH pc_folder)
  set(ENV{PKG_CONFIG_PATH} ${pc_folder})
  execute_process(COMMAND pkg-config --cflags --libs ${name} OUTPUT_VARIABLE flags
                  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  separate_arguments(flags UNIX_COMMAND ${flags})
  set(${variable} ${flags} PARENT_SCOPE)
endfunction()

# Who forgets -std=c++20 is not to read a hundred errors in headers of others.
function(expect_one_sentence_for_cpp17)
  foreach(header raft server node state_machine sim)
    file(WRITE ${work}/old.cpp "#include <libraft/${header}.hpp>\nint main() {}\n")
    execute_process(COMMAND ${CXX} -std=c++17 -fsyntax-only ${work}/old.cpp ${ARGN}
                    ERROR_VARIABLE errors RESULT_VARIABLE code)
    string(REGEX MATCHALL "error: [^\n]*" sentences "${errors}")
    list(LENGTH sentences count)
    if(code EQUAL 0 OR NOT count EQUAL 1 OR NOT sentences MATCHES "libraft needs C\\+\\+20")
      message(FATAL_ERROR "in C++17 ${header}.hpp gives ${count} errors:\n${errors}")
    endif()
  endforeach()
endfunction()

# expect_link(PROGRAM TAG COMPILER ARGUMENT...): the linker misses a symbol with this ABI tag, or,
# if it is empty, nothing.
function(expect_link program tag)
  pkg_config_flags(flags libraft-cpp)
  pkg_config_flags(simulator libraft-cpp-sim)
  execute_process(COMMAND ${ARGN} -std=c++20 ${work}/${program} ${flags} ${simulator} -o ${work}/linked
                  COMMAND_ECHO STDOUT ERROR_VARIABLE errors RESULT_VARIABLE code)
  if(tag STREQUAL "" AND NOT code EQUAL 0)
    message(FATAL_ERROR "it does not link:\n${errors}")
  elseif(NOT tag STREQUAL "" AND NOT errors MATCHES "undefined[^\n]*abi:[a-z0-9_]*${tag}]")
    message(FATAL_ERROR "the linker misses no symbol with the tag ${tag}:\n${errors}")
  endif()
endfunction()

# The blocks of a text that define a coroutine, as they stand there.
function(coroutines_of text file)
  set(start "```cpp\nasio::awaitable")
  file(WRITE ${file} "")
  string(FIND "${text}" "${start}" at)
  while(NOT at EQUAL -1)
    math(EXPR at "${at} + 7")
    string(SUBSTRING "${text}" ${at} -1 text)
    string(FIND "${text}" "```" end)
    string(SUBSTRING "${text}" 0 ${end} block)
    file(APPEND ${file} "${block}\n")
    string(FIND "${text}" "${start}" at)
  endwhile()
endfunction()

# The README's program keeps its data in the directory "node-1" where it is started.
function(expect_readme_program_counts)
  file(READ ${SOURCE}/README.md readme)
  string(REGEX MATCH "```cpp\n([^`]*)```" block "${readme}")
  string(REPLACE ":7101" ":0" program "${CMAKE_MATCH_1}")  # A free port.
  if(program MATCHES ":[67]00[0-2]")
    message(FATAL_ERROR "the README's program takes a port of the demo")
  endif()
  file(WRITE ${work}/readme.cpp "${program}")
  run(${CXX} -std=c++20 ${work}/readme.cpp ${ARGN} -o ${work}/readme)
  file(REMOVE_RECURSE ${work}/node-1)
  foreach(expected 1 2)
    execute_process(COMMAND ${work}/readme WORKING_DIRECTORY ${work} OUTPUT_VARIABLE printed
                    TIMEOUT 60 OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    if(NOT printed STREQUAL expected)
      message(FATAL_ERROR "run ${expected} of the README's program printed '${printed}'")
    endif()
  endforeach()
  file(REMOVE_RECURSE ${work}/node-1)
endfunction()

file(MAKE_DIRECTORY ${work})
if(WAY STREQUAL install)
  file(REMOVE_RECURSE ${prefix})
  run(${CMAKE_COMMAND} --install ${BUILD} --component libraft --prefix ${prefix})
  # The tool is apart, so that the other tests use a library without it.
  file(REMOVE_RECURSE ${prefix}-tool)
  run(${CMAKE_COMMAND} --install ${BUILD} --component raftctl --prefix ${prefix}-tool)
  run(${prefix}-tool/bin/raftctl --help)
elseif(WAY STREQUAL find_package)
  run(${CMAKE_COMMAND} -G Ninja --fresh -S ${SOURCE}/tests/release/package/find_package -B ${work}
      -DCMAKE_CXX_COMPILER=${CXX} -DCMAKE_PREFIX_PATH=${prefix}
      -DEXAMPLES=${SOURCE}/libraft/examples)
  run(${CMAKE_COMMAND} --build ${work} --target counter drive_the_core simulate_ledger)
  expect_counting(${work}/counter)
  run(${work}/ledger/simulate_ledger 1..2)
  execute_process(COMMAND ${work}/drive_the_core OUTPUT_VARIABLE printed COMMAND_ERROR_IS_FATAL ANY)
  if(NOT printed STREQUAL "1: ab\n2: ab\n3: ab\n")
    message(FATAL_ERROR "drive_the_core printed '${printed}'")
  endif()
elseif(WAY STREQUAL pkg_config)
  pkg_config_flags(flags libraft-cpp)
  expect_readme_program_counts(${flags})
  pkg_config_flags(simulator libraft-cpp-sim)
  file(WRITE ${work}/map.cpp "#include <libraft/ordered_map.hpp>\nint main() { raft::make_memory_map(); }\n")
  run(${CXX} -std=c++20 ${work}/map.cpp ${simulator} -o ${work}/map)
  expect_one_sentence_for_cpp17(${flags})
elseif(WAY STREQUAL abi)
  file(WRITE ${work}/node.cc "#include <boost/asio/io_context.hpp>\n#include <libraft/node.hpp>
       int main() { boost::asio::io_context context; return !raft::Node::open(context, {}); }")
  expect_link(node.cc _handler_tracking ${CXX} -DBOOST_ASIO_ENABLE_HANDLER_TRACKING)
  expect_link(node.cc _glibcxx_debug ${CXX} -D_GLIBCXX_DEBUG)
  expect_link(node.cc _buffer_debugging_disable_epoll_disable_threads_ts_executor_cache_size_4
              ${CLANG} -DBOOST_ASIO_ENABLE_BUFFER_DEBUGGING -DBOOST_ASIO_DISABLE_EPOLL
              -DBOOST_ASIO_DISABLE_THREADS -DBOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT
              -DBOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE=4)
  file(WRITE ${work}/newer/boost/version.hpp "#include_next <boost/version.hpp>
       #undef BOOST_LIB_VERSION\n#define BOOST_LIB_VERSION \"1_999\"\n")
  expect_link(node.cc boost_1_999 ${CXX} -I${work}/newer)
  # BOOST_ASIO_NO_DEPRECATED should match too, but a tag would refuse programs that work.
  expect_link(node.cc "" ${CLANG} -O1 -DNDEBUG -DBOOST_ASIO_NO_DEPRECATED
              -DBOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE=2)

  file(WRITE ${work}/group.cc "#include <libraft/node.hpp>\nraft::Group* group;
       int main() { group->async_take_snapshot([](boost::system::error_code) {}); }")
  expect_link(group.cc boost_1_999 ${CXX} -I${work}/newer)

  # Server and the simulator pass containers to the library, and nothing of Asio's.
  file(WRITE ${work}/server.cc "#include <libraft/raft.hpp>\nraft::StateMachine* machine;
       int main() { raft::Server server({}, *machine); }")
  expect_link(server.cc glibcxx_debug ${CXX} -D_GLIBCXX_DEBUG)
  expect_link(server.cc "" ${CXX} -DBOOST_ASIO_ENABLE_HANDLER_TRACKING)
  file(WRITE ${work}/sim.cc "#include <libraft/sim.hpp>
       int main(int argc, char** argv) { return raft::sim::simulate({}, argc, argv); }")
  expect_link(sim.cc glibcxx_debug ${CXX} -D_GLIBCXX_DEBUG)
  file(WRITE ${work}/offline.cc "#include <libraft/offline.hpp>
       int main() { return !raft::inspect({}, {}); }")
  expect_link(offline.cc glibcxx_debug ${CXX} -D_GLIBCXX_DEBUG)
elseif(WAY STREQUAL readme)
  file(READ ${SOURCE}/docs/library/asio.md manual)
  coroutines_of("${manual}" ${work}/readme_coroutines.inc)
  pkg_config_flags(flags libraft-cpp)
  run(${CXX} -std=c++20 -Wall -Wextra -Wpedantic -Werror -g1 -fsanitize=address -I${work}
      ${SOURCE}/tests/release/package/coroutines.cpp ${flags} -o ${work}/coroutines)
  file(REMOVE_RECURSE ${work}/data)
  run(${work}/coroutines ${work}/data)
  file(REMOVE_RECURSE ${work}/data)
  # What it says to install is enough to configure, and nothing else is built then.
  run(${CMAKE_COMMAND} --fresh -S ${SOURCE} -B ${work}/only -DLIBRAFT_ONLY=ON
      -DCMAKE_CXX_COMPILER=${CXX} -DCMAKE_DISABLE_FIND_PACKAGE_Catch2=ON)
elseif(WAY STREQUAL tutorial)
  pkg_config_flags(flags libraft-cpp)  # For PKG_CONFIG_PATH.
  set(ENV{PATH} ${prefix}-tool/bin:$ENV{PATH})
  run(${SOURCE}/tests/release/package/tutorial.py ${SOURCE} ${CXX})
elseif(WAY STREQUAL hosts)
  # Each row has a new temporary folder, so a compiler cache would only fill up.
  unset(ENV{CMAKE_CXX_COMPILER_LAUNCHER})
  run(${SOURCE}/tests/release/package/hosts.py ${SOURCE} ${prefix} ${CXX})
elseif(WAY STREQUAL parent)
  # With the other compiler, which is the quicker one.
  set(sources "${work}/the sources")
  set(tree "${work}/the build")
  file(COPY ${SOURCE}/CMakeLists.txt ${SOURCE}/libraft DESTINATION ${sources})
  file(REMOVE_RECURSE ${work}/installed ${tree}/data)
  run(${CMAKE_COMMAND} -G "Ninja Multi-Config" --fresh -S ${SOURCE}/tests/release/package/parent -B ${tree}
      -DCMAKE_CXX_COMPILER=${CLANG} -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DLIBRAFT_WERROR=ON
      -DFETCHCONTENT_SOURCE_DIR_LIBRAFT=${sources})
  run(${CMAKE_COMMAND} --build ${tree} --config Debug --parallel 2)
  run(${CMAKE_CTEST_COMMAND} --test-dir ${tree} -C Debug --output-on-failure --no-tests=error)
  run(${CMAKE_COMMAND} --install ${tree} --config Debug --prefix ${work}/installed)
  expect_counting(${work}/installed/bin/counter)
  # With LIBRAFT_INSTALL, the same objects make archives that the parent installs.
  run(${CMAKE_COMMAND} ${tree} -DLIBRAFT_INSTALL=ON)
  run(${CMAKE_COMMAND} --build ${tree} --config Debug --parallel 2)
  run(${CMAKE_COMMAND} --install ${tree} --config Debug --prefix ${work}/installed)
  run(${SOURCE}/tests/release/package/hosts.py ${SOURCE} ${work}/installed ${CLANG} "with a Server")
  # The tool is installed once the parent has built it.
  run(${CMAKE_COMMAND} --build ${tree} --config Debug --target libraft_raftctl)
  run(${CMAKE_COMMAND} --install ${tree} --config Debug --prefix ${work}/installed)
  run(${work}/installed/bin/raftctl --version)
else()
  message(FATAL_ERROR "no such way: '${WAY}'")
endif()
