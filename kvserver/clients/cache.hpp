// A client of kvserver that needs only the headers of Boost.Beast. Each thread needs its own Cache.
#pragma once
#include <algorithm>
#include <boost/beast.hpp>
#include <chrono>
#include <functional>
#include <iterator>
#include <optional>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

class Cache {
 public:
  using Verb = boost::beast::http::verb;
  using Request = boost::beast::http::request<boost::beast::http::string_body>;
  using Response = boost::beast::http::response<boost::beast::http::string_body>;

  struct Node {
    std::string host;
    std::string port;
  };
  std::vector<Node> nodes;  // The first one is in use.

  std::optional<std::string> get(const std::string& key) {
    const Response response = send(Verb::get, key);
    if (response.result_int() != 200) return std::nullopt;
    return response.body();
  }

  // The query has the request's parameters, such as "ttl=60".
  void set(const std::string& key, const std::string& value, const std::string& query = "") {
    send(Verb::put, key, query, value);
  }

  void erase(const std::string& key) { send(Verb::delete_, key); }

  long incr(const std::string& key, const std::string& query = "") {
    const Response response = send(Verb::post, key, "op=incr&" + query);
    if (response.result_int() != 200) throw std::runtime_error(response.body());
    return std::stol(response.body());
  }

  std::string fill_once(const std::string& key, const std::function<std::string()>& compute,
                        const std::string& query = "") {
    const std::string lock = "fill/" + key;
    while (true) {
      const Response response = send(Verb::get, key);
      if (response.result_int() == 200) return response.body();
      if (incr(lock, "ttl=30") == 1) break;
      // Another client computes the value. Wait until the key changes.
      send(Verb::get, key, "wait=2s&index=" + std::string(response["X-Raft-Index"]));
    }
    std::optional<std::string> value;
    try {
      value = get(key);  // The previous holder of the lock may have just set it.
      if (!value) {
        value = compute();
        set(key, *value, query);
      }
    } catch (...) {
      erase(lock);
      throw;
    }
    erase(lock);
    return *value;
  }

  Response send(Verb method, const std::string& key, const std::string& query = "",
                const std::string& body = "") {
    Request request(method, "/v1/kv/" + percent_encode(key) + "?" + query, 11);
    if (method != Verb::get) request.set("Idempotency-Key", random_name() + ":1");
    request.keep_alive(false);
    request.body() = body;
    request.prepare_payload();

    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    while (true) {
      Response response = attempt(nodes.front(), request);
      const unsigned status = response.result_int();
      if (status < 300 || status == 404 || status == 410 || status == 412) return response;
      const bool may_retry = status == 500 || status == 503 || status == 504;
      if (!may_retry || std::chrono::steady_clock::now() > deadline) {
        throw std::runtime_error(nodes.front().host + ": " + response.body());
      }
      std::rotate(nodes.begin(), nodes.begin() + 1, nodes.end());
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
  }

 private:
  // Reports a network error as a response with status 503.
  static Response attempt(const Node& node, Request& request) {
    boost::asio::ip::tcp::iostream stream;
    stream.expires_after(std::chrono::seconds(3));
    stream.connect(node.host, node.port);
    request.set("Host", node.host);
    stream << request << std::flush;
    const std::string received(std::istreambuf_iterator<char>(stream), {});

    boost::beast::http::response_parser<boost::beast::http::string_body> parser;
    boost::system::error_code error;
    parser.eager(true);
    parser.put(boost::asio::buffer(received), error);
    if (parser.is_done()) return parser.release();
    Response failure(boost::beast::http::status::service_unavailable, 11);
    failure.body() = "no complete response: " + stream.error().message();
    return failure;
  }

  static std::string percent_encode(const std::string& text) {
    const char* const digits = "0123456789ABCDEF";
    std::string encoded;
    for (const char character : text) {
      const auto byte = static_cast<unsigned char>(character);
      encoded += '%';
      encoded += digits[byte / 16];
      encoded += digits[byte % 16];
    }
    return encoded;
  }

  static std::string random_name() {
    std::random_device random;
    return std::to_string(random()) + "-" + std::to_string(random());
  }
};
