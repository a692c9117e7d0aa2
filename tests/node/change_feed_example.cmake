# Runs the example twice on one directory: the second run finds the first one's event too.
file(REMOVE_RECURSE ${FOLDER})
foreach(event first second)
  execute_process(COMMAND ${PROGRAM} ${event} ${FOLDER} OUTPUT_VARIABLE printed
    COMMAND_ERROR_IS_FATAL ANY)
endforeach()
file(REMOVE_RECURSE ${FOLDER})
if(NOT printed STREQUAL "first\nsecond\n")
  message(FATAL_ERROR "the feed is: ${printed}")
endif()
