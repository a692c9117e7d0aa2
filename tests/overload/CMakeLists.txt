# A sanitizer would multiply the memory and the processor time that these tests bound.
if(NOT TARGET kvserver OR LIBRAFT_SANITIZE)
  return()
endif()
find_program(python python3 REQUIRED)
foreach(store memory rocksdb)
  foreach(subject routes waiting)
    raft_register(overload.${subject}.${store}
      COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.py $<TARGET_FILE:kvserver> ${store})
  endforeach()
endforeach()
