find_program(python python3 REQUIRED)
raft_register(bare.machines COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/machines_test.py)
