# Seeded bugs. Generated copies of the sources that they change are linked before the pristine
# layers, of which the linker then takes the rest: no library that anybody ships has a mutant in it.
add_library(mutants_text STATIC EXCLUDE_FROM_ALL mutant.cpp splice.cpp)
set_target_properties(mutants_text PROPERTIES UNITY_BUILD ON)
target_include_directories(mutants_text PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(mutants_text PUBLIC raft_sim PRIVATE libraft_flags)
target_compile_options(mutants_text PRIVATE ${test_options})

add_executable(raft-splice EXCLUDE_FROM_ALL splice_main.cpp)
target_link_libraries(raft-splice PRIVATE mutants_text libraft_flags)
target_compile_options(raft-splice PRIVATE ${test_options})

# Each mutant is a file, and says by "== " which sources it changes.
file(GLOB mutant_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.mutant)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${mutant_files})
set(changed_files)
foreach(file ${mutant_files})
  file(STRINGS ${file} headings REGEX "^== ")
  list(TRANSFORM headings REPLACE "^== " "")
  list(APPEND changed_files ${headings})
endforeach()
list(REMOVE_DUPLICATES changed_files)

set(sources ${PROJECT_SOURCE_DIR}/libraft/src)
set(spliced ${CMAKE_CURRENT_BINARY_DIR}/spliced)
list(TRANSFORM changed_files PREPEND ${sources}/ OUTPUT_VARIABLE pristine_files)
list(TRANSFORM changed_files PREPEND ${spliced}/ OUTPUT_VARIABLE spliced_files)
add_custom_command(
  OUTPUT ${spliced}/stamp BYPRODUCTS ${spliced_files}
  COMMAND raft-splice ${CMAKE_CURRENT_SOURCE_DIR} ${sources} ${spliced}
  COMMAND ${CMAKE_COMMAND} -E touch ${spliced}/stamp
  DEPENDS raft-splice ${mutant_files} ${pristine_files}
  COMMENT "Splicing the mutants into the sources")
set_source_files_properties(${spliced_files} PROPERTIES GENERATED ON)

# Layers are compiled into few objects, each of which may hold files that are changed. So that the
# linker needs none of these, the rest of such a layer is compiled here as well, all of it at once.
set(unchanged_files)
foreach(layer core replica storage wire)
  get_target_property(layer_files raft_${layer} SOURCES)
  foreach(file ${layer_files})
    get_source_file_property(is_apart ${sources}/${layer}/${file} TARGET_DIRECTORY raft_${layer}
      SKIP_UNITY_BUILD_INCLUSION)
    if(is_apart)
      continue()
    endif()
    set(path ${spliced}/${layer}/${file})
    if(NOT ${layer}/${file} IN_LIST changed_files)
      set(path ${sources}/${layer}/${file})
      list(APPEND unchanged_files ${path})
    endif()
    set_source_files_properties(${path} PROPERTIES UNITY_GROUP ${layer})
  endforeach()
endforeach()

set_source_files_properties(main.cpp hunt.cpp trial.cpp PROPERTIES UNITY_GROUP command)
add_executable(raft-mutants EXCLUDE_FROM_ALL
  main.cpp choice.cpp hunt.cpp trial.cpp ${PROJECT_SOURCE_DIR}/libraft/raft-sim/subject.cpp
  ${spliced_files} ${spliced}/stamp ${unchanged_files})
target_include_directories(raft-mutants PRIVATE ${PROJECT_SOURCE_DIR}/libraft)
set_target_properties(raft-mutants PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
# -O2 takes longer to compile than it saves in one check.
target_compile_options(raft-mutants PRIVATE -O1)
target_compile_definitions(raft-mutants PRIVATE MUTANTS_FOLDER="${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(raft-mutants PRIVATE mutants_text libraft_flags Boost::program_options)
add_dependencies(raft_tests raft-mutants)
raft_register(mutants_are_noticed
  COMMAND raft-mutants --check ${CMAKE_CURRENT_SOURCE_DIR}/killers.txt)

raft_test(mutants_splice_test SOURCES splice_test.cpp USES mutants_text)
