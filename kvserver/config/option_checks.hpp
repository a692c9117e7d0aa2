// Refuses flags that do not fit together, or that leave a port unprotected. Throws Usage.
#pragma once

#include <string>
#include <vector>

#include "kvserver/config/options.hpp"
#include "kvserver/config/settings.hpp"

namespace kv {

/// What flags say together.
void check(const Settings& settings, const Options& options);

/// Refuses an address that no other host can dial.
/// A node that has begun with such a flag in an earlier release still starts.
void check_dialled_addresses(const Settings& settings, const Options& options,
                             std::vector<std::string>& warnings);

}  // namespace kv
