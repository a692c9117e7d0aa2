// Writes the log of a program, and of libraft in it, for people or for machines.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <libraft/options.hpp>

namespace raft {

/// A level for all components, and others for some of them.
struct LogLevels {
  LogLevel fallback = LogLevel::info;
  std::vector<std::pair<std::string, LogLevel>> components{};

  LogLevel of(std::string_view component) const;
  /// The least that any component asks for: for NodeOptions::log_level.
  LogLevel lowest() const;
};

/// "info", or levels by component: "raft=debug,http=warning,info". The components are those of the
/// program, `own`, and libraft's: net, storage, store, and raft, which stands for all of them.
/// Absent: a level or a component that does not exist.
std::optional<LogLevels> parse_log_levels(std::string_view text,
                                          std::span<const std::string_view> own = {});

enum class LogFormat : std::uint8_t {
  text,  ///< "2026-01-31T12:00:00.000000Z info server: stopped"
  json,  ///< An object a line: time, level, component, message.
};

/// Any thread. Lines are written by a thread of their own, so that an output which is not read
/// holds nothing up: lines that do not fit into its queue are dropped, and counted in a later line.
/// Bytes that could move a cursor or forge a line come out as \xnn, and long lines are cut.
class LogWriter {
 public:
  /// Throws a Failure with `busy` if the system refuses the thread.
  LogWriter(LogFormat format, LogLevels levels, int descriptor = 2);
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  void write(LogLevel level, std::string_view component, std::string_view text) const;
  /// Waits half a second at most for lines that are not written yet.
  void flush() const;
  /// For NodeOptions::log. The writer outlives it.
  LogSink sink() const;

  // Lines of the program as a whole, whose component is "server".
  void info(std::string_view text) const { write(LogLevel::info, "server", text); }
  void warning(std::string_view text) const { write(LogLevel::warning, "server", text); }
  void error(std::string_view text) const { write(LogLevel::error, "server", text); }

 private:
  struct Output;

  const LogLevels levels_;
  const std::shared_ptr<Output> output_;
};

}  // namespace raft
