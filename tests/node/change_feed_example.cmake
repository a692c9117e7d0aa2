# The second line is longer than the example's log, so the feed must start over from the state.
string(REPEAT "someone " 1000 crowd)
file(REMOVE_RECURSE ${FOLDER})
file(WRITE ${FOLDER}/input "ann bob\n${crowd}\neve\n")
execute_process(COMMAND ${PROGRAM} ${FOLDER}/data INPUT_FILE ${FOLDER}/input
  OUTPUT_VARIABLE printed COMMAND_ERROR_IS_FATAL ANY)
file(REMOVE_RECURSE ${FOLDER})
if(NOT printed STREQUAL
   "ann has ticket 1\nbob has ticket 2\nmissed some; 1002 tickets are drawn\neve has ticket 1003\n")
  message(FATAL_ERROR "the feed is: ${printed}")
endif()
