# A sanitizer would multiply the memory and the processor time that these tests bound.
if(NOT TARGET kvserver OR LIBRAFT_SANITIZE)
  return()
endif()
find_program(python python3 REQUIRED)
add_library(sends_shim MODULE EXCLUDE_FROM_ALL sends_shim.cpp)
target_link_libraries(sends_shim PRIVATE ${CMAKE_DL_LIBS})
set(run ${python} -B ${CMAKE_CURRENT_SOURCE_DIR})
foreach(store memory rocksdb)
  raft_register(overload.routes.${store}
    COMMAND ${run}/routes.py $<TARGET_FILE:kvserver> ${store} $<TARGET_FILE:sends_shim>)
  raft_register(overload.waiting.${store} COMMAND ${run}/waiting.py $<TARGET_FILE:kvserver> ${store})
  raft_register(overload.cheap_work.${store} COMMAND ${run}/cheap_work.py $<TARGET_FILE:kvserver> ${store})
endforeach()
