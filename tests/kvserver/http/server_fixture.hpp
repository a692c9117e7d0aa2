// A server on a free loopback port, over a fake cluster, whose service runs on the test's thread.
#pragma once

#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>

#include "kvserver/api/service.hpp"
#include "kvserver/http/http_server.hpp"
#include "tests/kvserver/http/fake_backend.hpp"
#include "tests/kvserver/http/raw_client.hpp"

namespace http_test {

/// Deadlines so short that tests run into them at once; the rest as in production.
kv::HttpLimits impatient();

class ServerFixture {
 public:
  explicit ServerFixture(const kv::HttpLimits& http = {}, const kv::CacheLimits& bounds = {},
                         std::size_t io_threads = 0);
  ~ServerFixture();

  RawClient client() { return RawClient(context, port); }
  bool run_until(const std::function<bool()>& condition) {
    return http_test::run_until(context, condition);
  }

  kv::HttpCounters counters;
  boost::asio::io_context context{1};
  FakeBackend backend{context};
  kv::Cache cache;
  kv::Service service;
  unsigned short port = 0;
  std::unique_ptr<kv::HttpServer> server;
};

/// "GET /path HTTP/1.1" with what HTTP/1.1 demands.
std::string get(const std::string& target, const std::string& fields = "");
std::string put(const std::string& target, const std::string& body, const std::string& fields = "");

}  // namespace http_test
