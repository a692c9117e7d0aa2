# emulate_programs(VARIABLE): in a build for another processor, replaces each $<TARGET_FILE:...> in
# this command by a script that starts the program in the emulator. A native harness can then start
# it like any other, without help from the kernel.
function(emulate_programs variable)
  if(NOT CMAKE_CROSSCOMPILING_EMULATOR)
    return()
  endif()
  list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
  set(command "${${variable}}")
  string(REGEX MATCHALL "\\$<TARGET_FILE:[^>]+>" programs "${command}")
  foreach(program ${programs})
    string(REGEX REPLACE ".*:|>" "" name ${program})
    set(script ${PROJECT_BINARY_DIR}/emulated/${name})
    get_property(is_written GLOBAL PROPERTY emulates_${name} SET)
    if(NOT is_written)
      set_property(GLOBAL PROPERTY emulates_${name} ON)
      file(GENERATE OUTPUT ${script} CONTENT "#!/bin/sh\nexec '${emulator}' '${program}' \"$@\"\n"
           FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
    endif()
    string(REPLACE ${program} ${script} command "${command}")
  endforeach()
  set(${variable} "${command}" PARENT_SCOPE)
endfunction()
