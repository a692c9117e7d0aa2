// Which errors of the operating system are temporary.
#include <sys/resource.h>

#include <array>
#include <cerrno>
#include <system_error>

#include <libraft/error.hpp>

namespace raft {
namespace {

bool names(const std::string& text, int error_number) {
  return text.find(std::generic_category().message(error_number)) != std::string::npos;
}

std::string descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return {};
  return "; this process may open " + std::to_string(limit.rlim_cur) +
         " files (ulimit -n, LimitNOFILE)";
}

}  // namespace

Error storage_error(std::string detail) {
  constexpr std::array short_of{ENOSPC, EDQUOT, EMFILE, ENFILE, ENOMEM};
  for (const int error_number : short_of) {
    if (!names(detail, error_number)) continue;
    // The text for the whole system begins like the one for this process.
    if (error_number == EMFILE && !names(detail, ENFILE)) detail += descriptor_limit();
    const bool lacks_space = error_number == ENOSPC || error_number == EDQUOT;
    return {Errc::storage_full, std::move(detail), lacks_space ? Cause::no_space : Cause::none};
  }
  return {Errc::storage_failed, std::move(detail)};
}

}  // namespace raft
