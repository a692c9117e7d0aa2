if(NOT TARGET kvserver)
  return()
endif()
find_program(python python3 REQUIRED)

add_executable(clients_driver EXCLUDE_FROM_ALL driver.cpp)
target_link_libraries(clients_driver PRIVATE kvserver::client_tls libraft_flags test_flags)
add_executable(clients_lock_driver EXCLUDE_FROM_ALL lock_driver.cpp)
target_link_libraries(clients_lock_driver PRIVATE kvserver::client libraft_flags test_flags)
target_compile_options(clients_lock_driver PRIVATE -O0)  # It only waits, so it compiles quickly.

raft_register(clients.languages
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/languages.py $<TARGET_FILE:kvserver>)
raft_register(clients.conformance
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/conformance.py $<TARGET_FILE:kvserver>
          cpp=$<TARGET_FILE:clients_driver> --kvctl $<TARGET_FILE:kvctl>)
raft_register(clients.batching
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/batching.py $<TARGET_FILE:kvserver>)
raft_register(clients.properties
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/properties.py $<TARGET_FILE:kvserver>)
raft_register(clients.locks
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/locks.py $<TARGET_FILE:kvserver>)
set(lock_drivers javascript=${CMAKE_CURRENT_SOURCE_DIR}/lock_driver.mjs
                 cpp=$<TARGET_FILE:clients_lock_driver>)
raft_register(clients.lock_cases
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/lock_cases.py $<TARGET_FILE:kvserver>
          ${lock_drivers})
raft_register(clients.leases
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/leases.py $<TARGET_FILE:kvserver>
          ${lock_drivers})
raft_register(clients.leaving
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/leaving.py $<TARGET_FILE:kvserver>)
raft_register(clients.version_4
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/version_4.py $<TARGET_FILE:kvserver>)
raft_register(clients.frameworks
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/frameworks.py $<TARGET_FILE:kvserver>)
raft_register(clients.django_site
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/django_site.py $<TARGET_FILE:kvserver>)
raft_register(clients.outages
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/outages.py $<TARGET_FILE:kvserver>)
raft_register(clients.burst
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/burst.py $<TARGET_FILE:kvserver>)
raft_register(clients.npm
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/npm.py $<TARGET_FILE:kvserver>)
raft_register(clients.foreign_pages
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/foreign_pages.py $<TARGET_FILE:kvserver>)
raft_register(clients.dashboard
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/dashboard.py $<TARGET_FILE:kvserver>
          $<TARGET_FILE:slow_sync_shim>)

add_dependencies(raft_tests libraft_core libraft_raft libraft_sim kvctl)  # The packages hold them.
raft_register(clients.release
  COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/release.py $<TARGET_FILE:kvserver>
          ${PROJECT_BINARY_DIR} ${PROJECT_VERSION})
