# The linker keeps the first copy of each template and inline function. A test's copies are neither
# optimised nor checked for undefined behaviour, so the product's objects have to come first. With
# Ninja, the objects among a program's sources precede the program's own.
define_property(TARGET PROPERTY LINKS_PRODUCT_FIRST
  INITIALIZE_FROM_VARIABLE LIBRAFT_LINKS_PRODUCT_FIRST)
set(LIBRAFT_LINKS_PRODUCT_FIRST ON)

# link_first(LIBRARY PART...): the programs of the tests that link LIBRARY begin with the objects of
# these targets.
function(link_first library)
  set(is_program $<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>)
  set(applies $<AND:${is_program},$<BOOL:$<TARGET_PROPERTY:LINKS_PRODUCT_FIRST>>>)
  foreach(part ${ARGN})
    set_property(TARGET ${library} APPEND PROPERTY INTERFACE_SOURCES
      $<BUILD_INTERFACE:$<${applies}:$<TARGET_OBJECTS:${part}>>>)
  endforeach()
endfunction()

block()
  set(core raft_util raft_protocol raft_core)
  set(replica ${core} raft_wire raft_storage raft_replica raft_server)
  set(node ${replica} raft_rocks raft_legacy raft_net raft_control raft_node)
  # Not the sandbox: a program gets its system calls only through the simulator.
  set(sim ${replica} raft_checkers raft_sim)
  foreach(layer ${node} raft_checkers)
    link_first(${layer} ${layer})
  endforeach()
  link_first(raft_sim ${sim})
  link_first(libraft_core ${core})
  link_first(libraft_sim ${sim})
  link_first(libraft_raft ${node})
  if(TARGET kvserver)
    link_first(kvserver_http ${replica} kvserver_store kvserver_http)
  endif()
  # With a sanitizer, parts of these programs are compiled at -O0 too.
  foreach(program raft-sim kvserver)
    if(LIBRAFT_SANITIZE AND TARGET ${program})
      set_property(TARGET ${program} PROPERTY LINKS_PRODUCT_FIRST ON)
    endif()
  endforeach()
endblock()

# gold links a test in half the time.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=gold LIBRAFT_HAS_GOLD)
if(LIBRAFT_HAS_GOLD)
  add_link_options(-fuse-ld=gold)
endif()
