find_program(clang_format NAMES clang-format-14 clang-format)
if(NOT clang_format)
  set(clang_format clang-format-14)
endif()

raft_test_program(tidy_test SOURCES
  files_test.cpp
  layer_rules.cpp
  layers_test.cpp
  source_tree.cpp
  tables_test.cpp
  text_test.cpp)
raft_register(tidy_test QUICK COMMAND tidy_test "~[format]")
raft_register(tidy_steps QUICK COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/steps_test.sh)
find_program(python python3 REQUIRED)
raft_register(tidy_growth QUICK COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/growth.py)
raft_register(tidy_reference QUICK COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/reference.py)
raft_register(tidy_sizes_test QUICK COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/sizes_test.py)
raft_register(tidy_development_tree
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/development_tree.py)
raft_register(tidy_shared_tree COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/shared_tree.sh)
raft_register(tidy_project_files
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/project_files_test.py $<TARGET_FILE:tidy_test>)
raft_register(tidy_format COMMAND tidy_test "[format]")
set_source_files_properties(source_tree.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON
  COMPILE_DEFINITIONS "LIBRAFT_SOURCE_FOLDER=\"${PROJECT_SOURCE_DIR}\"")
set_source_files_properties(text_test.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON
  COMPILE_DEFINITIONS "CLANG_FORMAT=\"${clang_format}\"")

raft_test(tidy_version QUICK SOURCES version_test.cpp USES raft_util_headers)
foreach(part MAJOR MINOR PATCH)
  target_compile_definitions(tidy_version PRIVATE PROJECT_${part}=${PROJECT_VERSION_${part}})
endforeach()
