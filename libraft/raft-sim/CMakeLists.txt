# The simulator as a command.
add_executable(raft-sim
  apart.cpp
  attempt.cpp
  campaign.cpp
  main.cpp
  plan.cpp
  reach.cpp
  record.cpp
  report.cpp
  subject.cpp
  summary_text.cpp)
set_target_properties(raft-sim PROPERTIES UNITY_BUILD ON)
target_compile_definitions(raft-sim PRIVATE RAFT_SIM_VERSION="${PROJECT_VERSION}")
target_link_libraries(raft-sim PRIVATE raft_sim libraft_flags Boost::program_options)
