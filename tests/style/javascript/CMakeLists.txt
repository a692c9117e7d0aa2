raft_register(javascript COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/check.py)
