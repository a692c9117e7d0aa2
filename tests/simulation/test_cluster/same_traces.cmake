# BINARY and OTHER, two builds of test_cluster_test, must print the same traces.
foreach(program BINARY OTHER)
  execute_process(COMMAND ${${program}} "[traces]" OUTPUT_FILE ${program}.txt
                  COMMAND_ERROR_IS_FATAL ANY)
endforeach()
execute_process(COMMAND ${CMAKE_COMMAND} -E compare_files BINARY.txt OTHER.txt
                COMMAND_ERROR_IS_FATAL ANY)
