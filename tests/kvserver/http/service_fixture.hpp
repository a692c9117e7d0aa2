// The service over a fake cluster, without a socket.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/json/parse.hpp>
#include <catch2/catch.hpp>
#include <memory>
#include <optional>
#include <string>

#include "kvserver/api/refusals.hpp"
#include "kvserver/api/service.hpp"
#include "tests/kvserver/http/fake_backend.hpp"
#include "tests/kvserver/http/raw_client.hpp"

namespace http_test {

using namespace kv;

/// A client that stays, and what it has been answered.
struct PatientClient final : Client {
  PatientClient(Request from, const RouteLimits& limits)
      : request(std::move(from)), call(request, *this, limits) {}
  bool on_leaving(std::function<void()>) override { return true; }

  Request request;
  Call call;
  std::optional<Response> response;
};

struct Fixture {
  explicit Fixture(const RouteLimits& limits = {}, const CacheLimits& bounds = {})
      : cache(backend, bounds), service(cache, limits, counters) {}
  explicit Fixture(std::unique_ptr<kv::Store> store)
      : backend(context, std::move(store)), cache(backend, {}), service(cache, {}, counters) {}

  /// Goes on until the request waits for something.
  std::shared_ptr<PatientClient> begin(Request request) {
    auto client = std::make_shared<PatientClient>(std::move(request), service.limits());
    boost::asio::co_spawn(context, answer(client), boost::asio::detached);
    context.restart();
    context.poll();
    return client;
  }
  boost::asio::awaitable<void> answer(std::shared_ptr<PatientClient> client) {
    try {
      client->response = co_await service.serve(client->call);
    } catch (const Problem& problem) {
      client->response = to_response(problem, client->call.style);
    } catch (const Refusal& refusal) {
      client->response = to_response(problem_from(refusal, backend), client->call.style);
    }
  }
  std::shared_ptr<PatientClient> finish(std::shared_ptr<PatientClient> client) {
    REQUIRE(run_until(context, [&] { return client->response.has_value(); }));
    return client;
  }
  Response serve(Request request) { return *finish(begin(std::move(request)))->response; }
  Response serve(Method method, std::string_view target, std::string_view body = {}) {
    return serve(Request{method, target, {}, std::string(body)});
  }

  boost::asio::io_context context;
  FakeBackend backend{context};
  HttpCounters counters;
  Cache cache;
  Service service;
};

inline std::string header(const Response& response, std::string_view name) {
  const std::string begin = "\r\n" + std::string(name) + ": ";
  const std::string fields = "\r\n" + response.fields;
  const std::size_t at = fields.find(begin);
  if (at == fields.npos) return {};
  const std::size_t value = at + begin.size();
  return fields.substr(value, fields.find("\r\n", value) - value);
}

/// Of an error.
inline std::string code(const Response& response) {
  INFO(response.body);
  const auto body = boost::json::parse({response.body.data(), response.body.size()});
  return std::string(body.at("code").as_string().c_str());
}

}  // namespace http_test
