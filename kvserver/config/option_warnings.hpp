// Warns of settings that are allowed, but probably mistaken.
#pragma once

#include <string>
#include <vector>

#include "kvserver/config/options.hpp"
#include "kvserver/config/settings.hpp"

namespace kv {

/// An unset variable in a template must not turn security off without a word.
void warn_of_secrets(const Settings& settings, std::vector<std::string>& warnings);

/// These values are valid, but hardly what their writer meant.
void warn_of_slips(const Settings& settings, const Options& options,
                   std::vector<std::string>& warnings);

}  // namespace kv
