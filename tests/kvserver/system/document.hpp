// The code in the repository's documents, for tests that run it as it stands there.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace system_test {

std::string read_all(const std::filesystem::path& file);
/// Makes the folders above the file, too.
void write_all(const std::filesystem::path& file, const std::string& text);
void replace_all(std::string& text, const std::string& from, const std::string& to);

/// The blocks of code in one language, in their order.
std::vector<std::string> code_in(const std::string& text, const std::string& language);

}  // namespace system_test
