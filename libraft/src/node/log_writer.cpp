#include <libraft/log_writer.hpp>

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <iomanip>
#include <sstream>

#include "util/printable.hpp"
#include "util/threads.hpp"

namespace raft {
namespace {

namespace asio = boost::asio;

constexpr std::size_t line_bytes_max = 2048;
constexpr std::size_t queue_bytes_max = std::size_t{1} << 20;
constexpr auto last_lines_grace = std::chrono::milliseconds(500);
constexpr std::array<std::string_view, 4> level_names{"debug", "info", "warning", "error"};
constexpr std::array<std::string_view, 4> journal_priorities{"<7>", "<6>", "<4>", "<3>"};
constexpr std::array<std::string_view, 4> own_components{"raft", "net", "storage", "store"};

bool is_among(std::string_view name, std::span<const std::string_view> names) {
  return std::ranges::find(names, name) != names.end();
}

// Uses no stream, which would group the digits as the program's global locale does.
std::string present_time() {
  std::timespec now{};
  std::timespec_get(&now, TIME_UTC);
  std::tm parts{};
  std::array<char, 32> seconds{};
  std::strftime(seconds.data(), seconds.size(), "%FT%T.", ::gmtime_r(&now.tv_sec, &parts));
  return seconds.data() + std::to_string(1'000'000 + now.tv_nsec / 1000).substr(1) + "Z";
}

// systemd names the journal's stream by its device and inode. A child process inherits that
// variable even if its output goes elsewhere.
bool leads_to_journal(int descriptor) {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file {};
  return stream != nullptr && ::fstat(descriptor, &file) == 0 &&
         stream == std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino);
}

// The journal takes a line's priority from its prefix, and adds the time itself.
std::string format_line(LogFormat format, bool is_journal, LogLevel level,
                        std::string_view component, std::string_view text) {
  const std::string time = present_time();
  const std::string_view name = level_names[static_cast<std::size_t>(level)];
  const std::string safe = util::printable(text, line_bytes_max);
  std::ostringstream line;
  if (is_journal) line << journal_priorities[static_cast<std::size_t>(level)];
  if (format == LogFormat::text) {
    if (!is_journal) line << time << ' ';
    line << name << ' ' << component << ": " << safe << '\n';
  } else {
    // Control bytes are gone, so that quotes and backslashes are all that JSON has to escape.
    line << "{\"time\":" << std::quoted(time) << ",\"level\":" << std::quoted(name)
         << ",\"component\":" << std::quoted(component) << ",\"message\":" << std::quoted(safe)
         << "}\n";
  }
  return line.str();
}

}  // namespace

LogLevel LogLevels::of(std::string_view component) const {
  LogLevel level = fallback;
  for (const auto& [name, own] : components) {
    if (name == component) return own;
    if (name == "raft" && is_among(component, own_components)) level = own;
  }
  return level;
}

LogLevel LogLevels::lowest() const {
  LogLevel lowest = fallback;
  for (const auto& [name, level] : components) lowest = std::min(lowest, level);
  return lowest;
}

std::optional<LogLevels> parse_log_levels(std::string_view text,
                                          std::span<const std::string_view> own) {
  LogLevels levels;
  do {
    const std::string_view part = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    const std::size_t equals = part.find('=');
    const std::string_view name = part.substr(equals == part.npos ? 0 : equals + 1);
    const auto found = std::ranges::find(level_names, name);
    if (found == level_names.end()) return std::nullopt;
    const auto level = static_cast<LogLevel>(found - level_names.begin());
    const std::string_view component = part.substr(0, equals);
    if (equals == part.npos) {
      levels.fallback = level;
    } else if (is_among(component, own) || is_among(component, own_components)) {
      levels.components.emplace_back(component, level);
    } else {
      return std::nullopt;
    }
  } while (!text.empty());
  return levels;
}

// Lives as long as its thread, which may wait for a reader for ever.
struct LogWriter::Output {
  void put(std::string line);
  void write(std::string_view line) const;

  const LogFormat format;
  const int descriptor;
  const bool is_journal = leads_to_journal(descriptor);
  std::atomic<std::size_t> waiting_bytes{0};
  std::atomic<std::uint64_t> dropped{0};
  asio::io_context context{1};
};

// Once a line is dropped, so are all others until the queue is empty: one gap, and one line about
// it.
void LogWriter::Output::put(std::string line) {
  const bool is_full = dropped != 0 || waiting_bytes + line.size() > queue_bytes_max;
  if (is_full && waiting_bytes != 0) {
    ++dropped;
    return;
  }
  waiting_bytes += line.size();
  asio::post(context, [this, line = std::move(line)] {
    write(line);
    if ((waiting_bytes -= line.size()) != 0 || dropped == 0) return;
    const std::string text = std::to_string(dropped.exchange(0)) +
                             " lines are missing here: the log was not read fast enough";
    write(format_line(format, is_journal, LogLevel::warning, "server", text));
  });
}

void LogWriter::Output::write(std::string_view line) const {
  while (!line.empty()) {
    const ssize_t bytes = ::write(descriptor, line.data(), line.size());
    if (bytes > 0) line.remove_prefix(static_cast<std::size_t>(bytes));
    if (bytes > 0 || errno == EINTR) continue;
    if (errno != EAGAIN) return;  // A log that cannot be written is no reason to stop serving.
    pollfd output{descriptor, POLLOUT, 0};
    ::poll(&output, 1, -1);
  }
}

LogWriter::LogWriter(LogFormat format, LogLevels levels, int descriptor)
    : levels_(std::move(levels)), output_(new Output{format, descriptor}) {
  const auto write_lines = [output = output_] {
    const auto work = asio::make_work_guard(output->context);
    output->context.run();
  };
  util::start_thread(write_lines).value().detach();
}

LogWriter::~LogWriter() {
  flush();
  output_->context.stop();
}

void LogWriter::flush() const {
  asio::post(output_->context, asio::use_future).wait_for(last_lines_grace);
}

void LogWriter::write(LogLevel level, std::string_view component, std::string_view text) const {
  if (level < levels_.of(component)) return;
  output_->put(format_line(output_->format, output_->is_journal, level, component, text));
}

LogSink LogWriter::sink() const {
  return [this](LogLevel level, std::string_view component, std::string_view line) {
    write(level, component, line);
  };
}

}  // namespace raft
