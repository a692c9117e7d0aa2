# What earlier releases stored and offered, against today's library and server.
find_program(python python3 REQUIRED)
set(releases aa8bf2e c412ef1)

# compat_program(NAME SOURCE LIBRARY) makes a program of a user of the library.
function(compat_program name source library)
  add_executable(${name} EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${name} PRIVATE ${library} libraft_flags)
  target_compile_options(${name} PRIVATE ${test_options})
  add_dependencies(compat_programs ${name})
endfunction()

# compat_test(NAME PORTS SCRIPT ARGUMENT...): tests that name the same PORTS do not run together.
function(compat_test name ports script)
  raft_register(compat.${name} COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN}
    PROPERTIES RESOURCE_LOCK compat.${ports} SKIP_RETURN_CODE 77)
endfunction()

add_custom_target(compat_programs)
add_dependencies(raft_tests compat_programs)

raft_test(compat_test SOURCES interface_test.cpp USES libraft::raft)

compat_program(aa8bf2e_counter examples/aa8bf2e/counter.cpp libraft::raft)
compat_program(aa8bf2e_readme examples/aa8bf2e/readme.cpp libraft::raft)
compat_program(aa8bf2e_simulate_my_machine examples/aa8bf2e/simulate_my_machine.cpp libraft::sim)
compat_program(c412ef1_counter examples/c412ef1/counter.cpp libraft::raft)
compat_program(c412ef1_readme examples/c412ef1/readme.cpp libraft::raft)
compat_program(c412ef1_simulate_my_machine examples/c412ef1/simulate_my_machine.cpp libraft::sim)
compat_program(c412ef1_three_nodes examples/c412ef1/three_nodes.cpp libraft::raft)
compat_program(library_user library_user.cpp libraft::raft)
foreach(release ${releases})
  compat_test(examples.${release} examples examples.py ${CMAKE_CURRENT_BINARY_DIR} ${release})
  compat_test(library.${release} library.${release}
    opens_library.py $<TARGET_FILE:library_user> ${release})
endforeach()

# A sanitizer's runtime does not go with a preloaded library.
if(NOT LIBRAFT_SANITIZE)
  add_library(fault_shim MODULE EXCLUDE_FROM_ALL fault_shim.cpp)
  target_link_libraries(fault_shim PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(compat_programs fault_shim)
  compat_test(converts.library library.aa8bf2e
    converts.py library $<TARGET_FILE:library_user> $<TARGET_FILE:fault_shim>)
endif()

if(NOT TARGET kvserver)
  return()
endif()
add_dependencies(compat_programs kvserver)
set(server $<TARGET_FILE:kvserver>)

foreach(release ${releases})
  compat_test(opens.${release} stored.${release} opens.py ${server} ${release})
  compat_test(surface.${release} surface surface.py ${server} ${release})
endforeach()
foreach(part damage offline)
  compat_test(converts.${part} stored.aa8bf2e converts.py ${part} ${server})
endforeach()
if(TARGET fault_shim)
  foreach(part crash full)
    compat_test(converts.${part} stored.aa8bf2e
      converts.py ${part} ${server} $<TARGET_FILE:fault_shim>)
  endforeach()
endif()

# With the real server of the release before.
set(previous ${CMAKE_CURRENT_BINARY_DIR}/c412ef1)
raft_register(compat.build.c412ef1
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_release c412ef1 ${previous}
  PROPERTIES FIXTURES_SETUP c412ef1 SKIP_RETURN_CODE 77 PROCESSORS 2 TIMEOUT 2400)
compat_test(converts.previous stored.aa8bf2e converts.py previous ${server} ${previous}/kvserver)
foreach(store memory rocksdb)
  compat_test(rolling.${store} rolling.${store} rolling.py ${server} ${previous}/kvserver ${store})
endforeach()
foreach(name converts.previous rolling.memory rolling.rocksdb)
  set_property(TEST ${test_prefix}compat.${name} PROPERTY FIXTURES_REQUIRED c412ef1)
endforeach()
