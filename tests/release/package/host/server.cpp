// Counts twice through a Server, with a restart in between.
#include <iostream>

#include "host.hpp"

int main() try {
  for (int life = 0; life < 2; ++life) {
    const auto counter = make_counter();
    std::cout << raft::Server(single_node("data"), *counter).execute("count") << '\n';
  }
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
  return 1;
}
