// How a test says that it cannot run on this machine.
#pragma once

#include <iostream>
#include <string_view>

namespace test_support {

/// tests/run lists such lines in its summary, and fails for them in the long tier.
inline void report_skip(std::string_view reason) { std::cout << "\nskipped: " << reason << '\n'; }

}  // namespace test_support
