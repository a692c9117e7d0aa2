#include "kvserver/daemon/find_cluster.hpp"

#include <algorithm>
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/value_to.hpp>
#include <charconv>
#include <chrono>
#include <exception>
#include <functional>
#include <memory>
#include <system_error>
#include <thread>

#include "kvserver/http/client.hpp"
#include "kvserver/input/addresses.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using Clock = std::chrono::steady_clock;

constexpr auto attempt_timeout = std::chrono::seconds(2);
constexpr auto question_interval = std::chrono::milliseconds(5);
constexpr auto told_every = std::chrono::seconds(10);
constexpr auto pause_between_rounds = std::chrono::milliseconds(200);

auto into(error_code& error) { return asio::redirect_error(asio::use_awaitable, error); }

raft::Error unreachable(const std::string& why) { return {raft::Errc::timed_out, why}; }

// 32 hexadecimal digits, as raft::to_string(ClusterId) writes them.
raft::ClusterId parse_cluster(std::string_view text) {
  raft::ClusterId id;
  const char* const half = text.data() + text.size() / 2;
  const char* const end = text.data() + text.size();
  const bool is_good = text.size() == 32 &&
                       std::from_chars(text.data(), half, id.high, 16).ptr == half &&
                       std::from_chars(half, end, id.low, 16).ptr == end;
  return is_good ? id : raft::ClusterId{};
}

std::string reason_in(std::string_view body) {
  try {
    const boost::json::value problem = boost::json::parse({body.data(), body.size()});
    return ": " + boost::json::value_to<std::string>(problem.at("detail"));
  } catch (const std::exception&) {
    return "; is it a kvserver?";
  }
}

}  // namespace

struct Question {
  const raft::Address address;
  const ClientTls tls;
  const std::string token;
  const std::string new_member;
  const std::optional<raft::Error> last_failure;  // Of the previous question to this address.
  const std::shared_ptr<DialTimes> times = std::make_shared<DialTimes>();
  std::atomic<bool> is_answered{false};
  raft::Result<JoinTarget> answer = unreachable("no answer in time");  // The thread's until then.

  raft::Result<JoinTarget> result() const {
    if (!is_answered)
      return last_failure.value_or(unreachable("no answer in time" + times->remark()));
    return answer ? answer : raft::Error{answer.code(), answer.error().detail + times->remark()};
  }
};

namespace {

bool wants_token(const raft::Result<HttpAnswer>& answer) {
  return answer && (answer->status == 401 || answer->status == 403);
}

raft::Error refusal_in(const raft::Result<HttpAnswer>& answer) {
  if (!answer) return answer.error();
  return unreachable("answers with status " + std::to_string(answer->status) +
                     (wants_token(answer)
                          ? "; give a token with the role admin in --join-token-file"
                          : reason_in(answer->body)));
}

asio::awaitable<raft::Result<JoinTarget>> converse(const Question& question) {
  const auto executor = co_await asio::this_coro::executor;
  HttpClient client(executor, question.address, question.tls, question.token, question.times);
  if (!question.new_member.empty()) {
    const auto added = co_await client.ask("POST", "/v1/cluster/members", question.new_member);
    if (!added || added->status != 201) co_return refusal_in(added);
  }
  const auto answer = co_await client.ask("POST", "/v1/cluster/join");
  if (answer && answer->status == 200) co_return parse_join_target(answer->body);
  raft::Error refusal = refusal_in(answer);
  if (!wants_token(answer)) co_return refusal;
  // The probe needs no token, and succeeds only in a cluster.
  const auto probe = co_await client.ask("GET", "/readyz");
  if (probe && probe->status == 200) refusal.code = raft::Errc::conflict;
  co_return refusal;
}

// A thread for each question, which nothing waits for: the look-up of a name cannot be
// stopped, and a name server may be silent for half a minute.
void ask_on_a_thread(const std::shared_ptr<Question>& question) try {
  std::thread([question] {
    asio::io_context context{1};
    const auto ask = [&]() -> asio::awaitable<void> {
      question->answer = co_await converse(*question);
    };
    asio::co_spawn(context, ask, asio::detached);
    question->times->run(context, attempt_timeout);
    question->is_answered = true;
  }).detach();
} catch (const std::system_error& error) {
  question->answer = unreachable(std::string("cannot start a thread: ") + error.what());
  question->is_answered = true;
}

asio::awaitable<raft::Result<JoinTarget>> ask_each(const Contacts& contacts,
                                                   Clock::time_point until) {
  asio::steady_timer pause(co_await asio::this_coro::executor);
  std::string reasons;
  bool is_refused = false;
  for (const raft::Address& address : contacts.addresses) {
    std::shared_ptr<Question>& last =
        (*contacts.questions)[to_string(address) + contacts.new_member];
    if (!last || (last->is_answered && !last->answer)) {
      const auto failure = last ? std::optional(last->result().error()) : std::nullopt;
      last.reset(new Question{address, contacts.tls, contacts.token, contacts.new_member, failure});
      ask_on_a_thread(last);
    }
    const std::shared_ptr<Question> question = last;
    const auto limit = std::min(until, Clock::now() + attempt_timeout);
    while (!question->is_answered && Clock::now() < limit + question_interval) {
      error_code ignored;
      pause.expires_after(question_interval);
      co_await pause.async_wait(into(ignored));
    }
    auto result = question->result();
    if (result) {
      contacts.questions->clear();
      co_return result;
    }
    is_refused = is_refused || result.code() == raft::Errc::conflict;
    reasons += (reasons.empty() ? "" : "; ") + to_string(address) + ": " + result.error().detail;
  }
  co_return raft::Error{is_refused ? raft::Errc::conflict : raft::Errc::timed_out, reasons};
}

}  // namespace

raft::Result<JoinTarget> parse_join_target(std::string_view body) {
  try {
    const boost::json::value answer = boost::json::parse({body.data(), body.size()});
    const auto& cluster = answer.at("cluster").as_string();
    JoinTarget target{parse_cluster({cluster.data(), cluster.size()}),
                      boost::json::value_to<std::vector<std::string>>(answer.at("raft"))};
    // libraft refuses a list with a wrong address, which one member may have stored.
    if (std::ranges::any_of(target.raft, input::is_dialable))
      std::erase_if(target.raft, std::not_fn(input::is_dialable));
    if (target.cluster && !target.raft.empty()) return target;
  } catch (const std::exception&) {
  }
  return raft::Error{raft::Errc::corrupt, "it is not a kvserver: its answer makes no sense"};
}

asio::awaitable<raft::Result<JoinTarget>> ask_for_cluster(Contacts contacts) {
  co_return co_await ask_each(contacts, Clock::time_point::max());
}

asio::awaitable<raft::Result<JoinTarget>> find_cluster(Contacts contacts, raft::Duration timeout,
                                                       const raft::LogWriter& log) {
  const auto until = Clock::now() + timeout;
  asio::steady_timer pause(co_await asio::this_coro::executor);
  // Nodes that start together wait a moment for the first one, which is no reason to warn.
  const auto warn_from = Clock::now() + told_every;
  Clock::time_point tell_again;
  for (std::string told;;) {
    auto target = co_await ask_each(contacts, until);
    // A round that the deadline has cut short says less than the one before.
    if (!target && Clock::now() >= until && !told.empty()) co_return unreachable(told);
    if (target || Clock::now() + pause_between_rounds >= until) co_return target;
    const std::string& reasons = target.error().detail;
    if (reasons != told || Clock::now() >= tell_again) {
      const std::string line = "cannot join yet, retrying: " + reasons;
      Clock::now() < warn_from ? log.info(line) : log.warning(line);
      told = reasons;
      tell_again = Clock::now() + told_every;
    }
    error_code ignored;
    pause.expires_after(pause_between_rounds);
    co_await pause.async_wait(into(ignored));
  }
}

}  // namespace kv
