#include "kvserver/commands/commands.hpp"
#include "kvserver/input/values.hpp"

#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/program_options.hpp>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iostream>
#include <random>

#include <libraft/settings.hpp>
#include "kvserver/api/tokens.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/daemon/system.hpp"
#include "kvserver/http/client.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
namespace po = boost::program_options;
using Clock = std::chrono::steady_clock;

// All keys begin with this, and are deleted at the end.
const std::string own_prefix = "kvserver-bench/";

constexpr auto time_to_connect = std::chrono::seconds(1);
constexpr auto time_to_prepare = std::chrono::seconds(10);
constexpr auto pause_after_error = std::chrono::milliseconds(10);
constexpr auto last_answers_grace = std::chrono::seconds(5);
constexpr auto cleaning_grace = std::chrono::minutes(1);

struct Load {
  std::string servers;
  std::string authority;
  std::string token_file;
  bool uses_tls = false;
  double rate = 0;
  unsigned seconds = 0;
  unsigned connections = 0;
  std::size_t value_bytes = 0;
  bool mixes_sizes = false;
  std::uint64_t keys = 0;
  unsigned reads = 0;
};

double milliseconds(Clock::duration time) {
  return std::chrono::duration<double, std::milli>(time).count();
}

// How many answers took how long, to three percent.
class Times {
 public:
  void add(Clock::duration time) {
    const double doublings = std::log2(std::max(milliseconds(time) * 1000, 1.0));
    const auto place = static_cast<std::size_t>(doublings * steps);
    ++counts_[std::min(place, counts_.size() - 1)];
    ++total_;
    longest_ = std::max(longest_, time);
  }

  std::uint64_t total() const { return total_; }
  Clock::duration longest() const { return longest_; }

  // In so many milliseconds that share of the answers came.
  double quantile(double share) const {
    std::size_t place = 0;
    for (double left = share * static_cast<double>(total_); place < counts_.size(); ++place) {
      left -= static_cast<double>(counts_[place]);
      if (left <= 0) break;
    }
    return std::min(std::exp2(static_cast<double>(place + 1) / steps) / 1000,
                    milliseconds(longest_));
  }

  // A line for each doubling of the time.
  void print() const {
    constexpr std::size_t width = 50;
    for (std::size_t first = 0; first < counts_.size(); first += steps) {
      std::uint64_t count = 0;
      for (std::size_t place = first; place < first + steps; ++place) count += counts_[place];
      if (count == 0) continue;
      const double share = static_cast<double>(count) / static_cast<double>(total_);
      const auto bar = static_cast<std::size_t>(std::ceil(share * width));
      std::printf("up to %9.3f ms %6.2f %%  %s\n",
                  std::exp2(static_cast<double>(first / steps + 1)) / 1000, share * 100,
                  std::string(bar, '#').c_str());
    }
  }

 private:
  static constexpr std::size_t steps = 24;  // Of a doubling.

  std::array<std::uint64_t, 32 * steps> counts_{};  // From a microsecond to an hour.
  std::uint64_t total_ = 0;
  Clock::duration longest_{0};
};

struct Period {
  Times times;
  std::uint64_t failed = 0;

  void print(const std::string& name, double seconds) const {
    std::printf("%8s %11.0f %7llu %9.2f %9.2f %9.2f %9.2f\n", name.c_str(),
                static_cast<double>(times.total()) / seconds,
                static_cast<unsigned long long>(failed), times.quantile(0.5), times.quantile(0.99),
                times.quantile(0.999), milliseconds(times.longest()));
    std::fflush(stdout);
  }
};

// Each request has a moment at which it is due, whatever became of those before it, and its time
// counts from there. Else a server that stands still would only be asked less, and look fast.
class Bench {
 public:
  Bench(const Load& load, std::vector<raft::Address> servers, ClientTls tls, std::string token)
      : load_(load), servers_(std::move(servers)), tls_(std::move(tls)), token_(std::move(token)) {}

  void run() {
    if (load_.reads != 0) {
      for (unsigned number = 0; number < load_.connections; ++number) {
        asio::co_spawn(context_, write_what_is_read(number), asio::detached);
      }
      context_.run_for(time_to_prepare);
      context_.restart();
    }
    std::puts("  second  requests/s  failed    p50 ms    p99 ms  p99.9 ms    max ms");
    begin_ = last_answer_ = Clock::now() + time_to_connect;
    end_ = begin_ + std::chrono::seconds(load_.seconds);
    for (unsigned number = 0; number < load_.connections; ++number) {
      asio::co_spawn(context_, keep_asking(number), asio::detached);
    }
    asio::co_spawn(context_, report(), asio::detached);
    context_.run_until(end_ + last_answers_grace);
    all_.failed += asked_ - answered_;
    while (next_due() < end_) ++all_.failed;  // For these there was no time.
    all_.print("all", std::max<double>(load_.seconds, milliseconds(last_answer_ - begin_) / 1000));
    longest_pause_ = std::max(longest_pause_, end_ - last_answer_);
    std::printf("longest time without a success: %.0f ms\n\n", milliseconds(longest_pause_));
    all_.times.print();
    context_.restart();
    asio::co_spawn(context_, clean_up(), asio::detached);
    context_.run_for(cleaning_grace);
  }

  bool has_succeeded() const { return all_.failed == 0 && all_.times.total() != 0; }
  const std::string& last_error() const { return last_error_; }

 private:
  Clock::time_point next_due() {
    if (load_.rate == 0) return std::max(begin_, Clock::now());
    const std::chrono::duration<double> since_begin(static_cast<double>(scheduled_++) / load_.rate);
    return begin_ + std::chrono::duration_cast<Clock::duration>(since_begin);
  }

  std::size_t next_size() {
    if (!load_.mixes_sizes) return load_.value_bytes;
    return std::uniform_int_distribution<std::size_t>(0, load_.value_bytes)(random_);
  }

  static std::string path_of(std::uint64_t key) {
    return "/v1/kv/" + own_prefix + std::to_string(key);
  }

  // Reads ask for so many of the keys, which are there.
  std::uint64_t keys_read() const { return std::min<std::uint64_t>(load_.keys, 1000); }

  asio::awaitable<void> write_what_is_read(std::size_t first) {
    HttpClient client(context_.get_executor(), servers_[first % servers_.size()], tls_, token_);
    for (std::uint64_t key = first; key < keys_read(); key += load_.connections) {
      const std::string value(next_size(), 'x');
      static_cast<void>(co_await client.ask("PUT", path_of(key), value));
    }
  }

  asio::awaitable<void> keep_asking(std::size_t at) {
    std::deque<HttpClient> clients;
    for (const raft::Address& server : servers_) {
      clients.emplace_back(context_.get_executor(), server, tls_, token_);
    }
    at %= clients.size();
    // To be connected when it begins.
    static_cast<void>(co_await clients[at].ask("GET", "/livez"));
    asio::steady_timer pause(context_);
    for (Clock::time_point due = next_due(); due < end_; due = next_due()) {
      if (due > Clock::now()) {
        pause.expires_at(due);
        co_await pause.async_wait(asio::use_awaitable);
      }
      const bool reads = random_() % 100 < load_.reads;
      const std::string target = path_of(random_() % (reads ? keys_read() : load_.keys));
      const std::string value(reads ? 0 : next_size(), 'x');
      ++asked_;
      raft::Result<HttpAnswer> answer = raft::Errc::timed_out;
      // When a node goes, its clients ask the next one.
      for (std::size_t tries = 0; tries < clients.size() && !is_good(answer); ++tries) {
        if (tries != 0) at = (at + 1) % clients.size();
        answer = co_await clients[at].ask(reads ? "GET" : "PUT", target, value);
      }
      ++answered_;
      tell(due, answer);
      if (is_good(answer)) continue;
      pause.expires_after(pause_after_error);
      co_await pause.async_wait(asio::use_awaitable);
    }
  }

  // An absent key is an answer, too.
  static bool is_good(const raft::Result<HttpAnswer>& answer) {
    return answer && (answer->status < 300 || answer->status == 404);
  }

  void tell(Clock::time_point due, const raft::Result<HttpAnswer>& answer) {
    const Clock::time_point now = Clock::now();
    if (!is_good(answer)) {
      last_error_ = answer ? answer->body : answer.error().detail;
      ++all_.failed;
      ++second_.failed;
      return;
    }
    all_.times.add(now - due);
    second_.times.add(now - due);
    longest_pause_ = std::max(longest_pause_, now - last_answer_);
    last_answer_ = now;
  }

  asio::awaitable<void> report() {
    asio::steady_timer pause(context_);
    for (unsigned second = 1; second <= load_.seconds; ++second) {
      pause.expires_at(begin_ + std::chrono::seconds(second));
      co_await pause.async_wait(asio::use_awaitable);
      second_.print(std::to_string(second), 1);
      second_ = {};
    }
  }

  asio::awaitable<void> clean_up() {
    for (const raft::Address& server : servers_) {
      HttpClient client(context_.get_executor(), server, tls_, token_);
      const auto answer = co_await client.ask("DELETE", "/v1/kv?timeout=60s&prefix=" + own_prefix);
      if (answer && answer->status == 200) co_return;
    }
    if (all_.times.total() == 0) co_return;
    std::cerr << "the keys " << own_prefix << "... are still there\n";
  }

  const Load& load_;
  const std::vector<raft::Address> servers_;
  const ClientTls tls_;
  const std::string token_;
  std::minstd_rand random_{std::random_device{}()};
  Clock::time_point begin_;
  Clock::time_point end_;
  Clock::time_point last_answer_;
  Clock::duration longest_pause_{0};
  std::uint64_t scheduled_ = 0;
  std::uint64_t asked_ = 0;
  std::uint64_t answered_ = 0;
  Period second_;
  Period all_;
  std::string last_error_;
  asio::io_context context_{1};  // Last: its coroutines use all of the above.
};

po::options_description describe(Load& load) {
  po::options_description flags;
  auto add = flags.add_options();
  const auto number = [](auto* to, auto fallback) {
    return po::value(to)->value_name("N")->default_value(fallback);
  };
  add("servers", po::value(&load.servers)->value_name("HOST:PORT,...")->required(),
      "--http addresses of nodes");
  add("rate", number(&load.rate, 1000.0),
      "requests per second, open-loop; 0: closed-loop, for the highest throughput");
  add("seconds", number(&load.seconds, 10U), "duration of the run");
  add("connections", number(&load.connections, 64U), "connections in total");
  add("reads", number(&load.reads, 0U), "percentage of reads; the rest are writes");
  add("value-bytes", number(&load.value_bytes, 128U), "size of each value");
  add("mixed-sizes", po::bool_switch(&load.mixes_sizes), "use random sizes up to --value-bytes");
  add("keys", number(&load.keys, 100'000U), "number of distinct keys");
  add("token-file", po::value(&load.token_file)->value_name("FILE"),
      "file with a token that may write; implies --tls, except for loopback and http://HOST:PORT");
  add("tls", po::bool_switch(&load.uses_tls), "connect with TLS");
  add("tls-ca", po::value(&load.authority)->value_name("FILE"),
      "PEM file with the CA of the nodes' certificates");
  add("help,h", "print this help, and exit");
  return flags;
}

int give_up(int code, const std::string& text) {
  print_text(stderr, "kvserver bench: " + raft::without_secrets(text) + "\n");
  return code;
}

}  // namespace

int run_bench(const std::vector<std::string>& arguments) {
  Load load;
  const po::options_description flags = describe(load);
  po::variables_map given;
  try {
    po::positional_options_description position;
    position.add("servers", 1);
    po::store(po::command_line_parser(arguments).options(flags).positional(position).run(), given);
    if (given.count("help") != 0) {
      std::cout << "kvserver bench [FLAGS] HOST:PORT[,HOST:PORT...]\n\n"
                << "Sends requests to a running cluster, and prints their throughput and latency.\n"
                << "Its keys begin with " << own_prefix << ", and it deletes them at the end.\n\n"
                << flag_lines(flags);
      return exit_code::success;
    }
    po::notify(given);
  } catch (const po::error& error) {
    return give_up(exit_code::usage, usage_error(error) + " (--help lists all flags)");
  }
  if (load.rate < 0 || load.seconds == 0 || load.connections == 0 || load.keys == 0) {
    return give_up(exit_code::usage, "seconds, connections and keys are numbers from 1");
  }
  std::vector<raft::Address> servers;
  for (std::string_view name : input::list(load.servers)) {
    constexpr std::string_view plain = "http://";
    const bool is_plain = name.starts_with(plain);
    const auto server = raft::parse_address(name.substr(is_plain ? plain.size() : 0));
    if (!server) return give_up(exit_code::usage, server.error().detail);
    if (!load.token_file.empty() && !is_plain && !is_loopback(*server)) load.uses_tls = true;
    servers.push_back(*server);
  }
  ClientTls tls;
  std::string token;
  if (load.uses_tls || !load.authority.empty()) {
    auto read = read_client_tls(load.authority);
    if (!read) return give_up(exit_code::usage, read.error().detail);
    tls = *std::move(read);
    for (const std::string& line : tls.warnings) {
      print_text(stderr, "kvserver bench: " + line + "\n");
    }
  }
  if (!load.token_file.empty()) {
    auto read = read_token(load.token_file, Right::write);
    if (!read) return give_up(exit_code::usage, read.error().detail);
    token = *std::move(read);
  }
  raise_descriptor_limit();
  Bench bench(load, std::move(servers), std::move(tls), std::move(token));
  bench.run();
  if (bench.has_succeeded()) return exit_code::success;
  return give_up(exit_code::failure, "not all requests were answered: " + bench.last_error());
}

}  // namespace kv
