# Runs seeds 1 to 100 in BINARY, and keeps the hashes of their traces in a file. With OTHER, which must
# be there: its first COMPARED seeds have the same hashes, and the file serves unless BINARY is newer.
if(NOT DEFINED COMPARED)
  set(COMPARED 40)  # A seed takes ten times as long under a sanitizer.
endif()

function(write_hashes binary last file)
  file(REMOVE ${file})
  execute_process(COMMAND ${binary} --seeds 1..${last} --jobs 2 --hashes
                  OUTPUT_VARIABLE hashes RESULT_VARIABLE code)
  if(NOT code EQUAL 0 OR hashes STREQUAL "")
    execute_process(COMMAND ${binary} --seeds 1..${last} --jobs 2)  # Prints the violations.
    message(FATAL_ERROR "${binary} ends with ${code}")
  endif()
  file(WRITE ${file} "${hashes}")
endfunction()

set(own ${CMAKE_CURRENT_BINARY_DIR}/traces_expected.txt)
set(others ${CMAKE_CURRENT_BINARY_DIR}/traces_found.txt)
if(NOT DEFINED OTHER OR ${BINARY} IS_NEWER_THAN ${own})
  write_hashes(${BINARY} 100 ${own})
endif()
if(NOT DEFINED OTHER)
  return()
elseif(NOT EXISTS ${OTHER})
  message(FATAL_ERROR "not built: ${OTHER}")
endif()
write_hashes(${OTHER} ${COMPARED} ${others})
file(STRINGS ${own} expected LIMIT_COUNT ${COMPARED})
file(STRINGS ${others} found)
if(NOT found STREQUAL expected)
  message(FATAL_ERROR "${OTHER} gives other traces: see ${own} and ${others}")
endif()
