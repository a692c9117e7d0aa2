// The body of POST /v1/batch, through the service and the real store. A malformed one proposes
// nothing, a refused one changes nothing, and any other gets a result for each of its operations.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/json/parse.hpp>
#include <cstdint>
#include <string>

#include "kvserver/api/service.hpp"
#include "tests/kvserver/http/fake_backend.hpp"
#include "util/assert.hpp"

namespace kv::fuzz {
namespace {

struct StayingClient final : Client {
  bool on_leaving(std::function<void()>) override { return true; }
};

Answer serve(Service& service, Call& call) {
  try {
    co_return co_await service.serve(call);
  } catch (const Problem& problem) {
    co_return to_response(problem, Style::json);
  }
}

}  // namespace
}  // namespace kv::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace kv;
  boost::asio::io_context context;
  http_test::FakeBackend backend(context);
  Cache cache(backend, {});
  HttpCounters counters;
  Service service(cache, {}, counters);
  fuzz::StayingClient client;
  Request request{Method::post, "/v1/batch", {}, {reinterpret_cast<const char*>(data), size}};
  Call call(request, client, service.limits());
  auto answered =
      boost::asio::co_spawn(context, fuzz::serve(service, call), boost::asio::use_future);
  context.run();
  const Response response = answered.get();
  const boost::json::value body = boost::json::parse(response.body);
  if (response.status != 200) {
    RAFT_ASSERT(response.status >= 400 && response.status < 500);
    RAFT_ASSERT(response.status != 400 || backend.commands.empty());
    RAFT_ASSERT(backend.store().state().keys == 0);
    return 0;
  }
  RAFT_ASSERT(backend.commands.size() == 1);
  const Command command = decode_command(backend.commands.front()).value();
  RAFT_ASSERT(body.at("results").as_array().size() == command.size());
  for (const Operation& operation : command) {
    RAFT_ASSERT(operation.kind != Kind::put ||
                backend.value(Bytes(operation.key)) == operation.value);
  }
  return 0;
}
