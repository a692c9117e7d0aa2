#include "transport/tcp/names.hpp"

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <system_error>
#include <thread>
#include <utility>

namespace raft::net {

using Tcp = boost::asio::ip::tcp;

/// The only data that its thread touches.
struct Names::Question {
  std::atomic<bool> is_answered{false};
  Answer answer;  ///< Written by the thread before that.

  void ask(const Address& address) {
    boost::asio::io_context own;
    Tcp::resolver resolver(own);
    const auto results = resolver.resolve(address.host, std::to_string(address.port), answer.error);
    for (const auto& result : results) answer.endpoints.push_back(result.endpoint());
    is_answered = true;
  }
};

std::optional<Names::Answer> Names::look_up(const Address& address) {
  auto& question = questions_[to_string(address)];
  if (!question) {
    question = std::make_shared<Question>();
    try {
      std::thread([question = question, address] { question->ask(address); }).detach();
    } catch (const std::system_error& error) {  // Too many threads.
      question->answer.error = error.code();
      question->is_answered = true;
    }
  }
  if (!question->is_answered) return std::nullopt;
  Answer answer = std::move(question->answer);
  questions_.erase(to_string(address));
  return answer;
}

}  // namespace raft::net
