// Says whether this build of the client can use https. It opens no connection.
#include <cache.hpp>
#include <iostream>

int main() try {
  Cache::open({"https://127.0.0.1:1"});
  std::cout << "opened\n";
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
}
