# What a failure prints: the invariant, and as the very last line the command that shows it again.
# Catches a report that nobody can do anything with. A cluster of no nodes fails for sure.
function(expect_failure last_line)
  execute_process(COMMAND ${BINARY} ${ARGN} OUTPUT_VARIABLE printed RESULT_VARIABLE code
                  ERROR_QUIET OUTPUT_STRIP_TRAILING_WHITESPACE)
  if(NOT code EQUAL 1 OR NOT printed MATCHES "\nthe last events of seed 7:\n"
     OR NOT printed MATCHES "\nseed 7 violates V1: [^\n]+\n${last_line}$")
    message(FATAL_ERROR "ends with ${code} and this report:\n${printed}")
  endif()
endfunction()

set(script ${CMAKE_CURRENT_BINARY_DIR}/failure_report.txt)
file(WRITE ${script} "seed 7\nnodes 0\noperations 30\n")
expect_failure("raft-sim --seed 7 --nodes 0 --steps 30 --trace" --seed 7 --nodes 0 --steps 30)
expect_failure("raft-sim --seed 7 --nodes 0 --steps 30 --only drop,crash --trace"
               --seed 7 --nodes 0 --steps 30 --only crash,drop)
expect_failure("raft-sim --replay ${script} --trace" --replay ${script})

# A file that is no script must not pass for the default seed.
function(expect_refusal reason file)
  execute_process(COMMAND ${BINARY} --replay ${file} ERROR_VARIABLE said RESULT_VARIABLE code)
  if(NOT code EQUAL 64 OR NOT said MATCHES "${reason}")
    message(FATAL_ERROR "ends with ${code}, and does not say '${reason}':\n${said}")
  endif()
endfunction()

foreach(text "" " \n\n" "# seed 7\r\n")
  file(WRITE ${script} "${text}")
  expect_refusal("it is empty" ${script})
endforeach()
foreach(text "seed 7\rnodes 0\r" "# a comment\rseed 7\rnodes 0\r")
  file(WRITE ${script} "${text}")
  expect_refusal("CR alone" ${script})
endforeach()
expect_refusal("cannot read" ${CMAKE_CURRENT_BINARY_DIR})
expect_refusal("larger than 16 MiB" /dev/zero)
file(WRITE ${script} "seed 7\r\nnodes 0\r\noperations 30\r\n")
expect_failure("raft-sim --replay ${script} --trace" --replay ${script})

# A negative number must not pass for a huge one.
foreach(words "--seed;-1" --seed=-1 --seeds=-1 --seeds=1..-1 --seeds=1-9 --nodes=-1 --steps=-1
    --jobs=-1 --seed=18446744073709551615)
  execute_process(COMMAND ${BINARY} ${words} ERROR_VARIABLE said RESULT_VARIABLE code TIMEOUT 60)
  if(NOT code EQUAL 64 OR NOT said MATCHES "whole number|must be below")
    message(FATAL_ERROR "${words} ends with ${code}:\n${said}")
  endif()
endforeach()

# A file gets the progress in whole lines. CMake drops carriage returns unless it reads hex.
foreach(words --jobs=1 "--shrink;--shrink-runs=2")
  execute_process(COMMAND ${BINARY} --seed 7 --nodes 0 --steps 30 ${words}
                  OUTPUT_QUIET ERROR_FILE ${script})
  file(READ ${script} said HEX)
  if(said MATCHES "^(..)*0d" OR NOT said MATCHES "0a$")
    message(FATAL_ERROR "${words} writes these bytes: ${said}")
  endif()
endforeach()
