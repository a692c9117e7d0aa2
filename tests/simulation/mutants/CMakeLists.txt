find_program(python python3 REQUIRED)
raft_register(mutants_engine_test COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/engine_test.py)
set(engine ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/run)
raft_register(mutants_fragments COMMAND ${engine} fragments)

# The engine asks Ninja how the programs are compiled and linked.
if(NOT CMAKE_GENERATOR STREQUAL "Ninja")
  return()
endif()

# A mutant with a line "test: PROGRAM ..." needs the objects of that program.
set(programs raft-sim raft-explore)
file(GLOB mutant_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.mutant)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${mutant_files})
foreach(file ${mutant_files})
  file(STRINGS ${file} lines REGEX "^test: ")
  if(lines MATCHES "^test: ([^ ]+)")
    list(APPEND programs ${CMAKE_MATCH_1})
  endif()
endforeach()

# The variants are compiled with the tier, so that a compiler does not slow down other tests.
add_custom_target(mutant_programs COMMAND ${engine} build --build ${CMAKE_BINARY_DIR}
  COMMENT "Building the programs with the mutants in them" VERBATIM)
add_dependencies(mutant_programs ${programs})
add_dependencies(raft_release_tests mutant_programs)
raft_register(mutants_are_noticed COMMAND ${engine} check --build ${CMAKE_BINARY_DIR} --jobs 2
  PROPERTIES PROCESSORS 2)
