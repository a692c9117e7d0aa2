// Catches a parser that holds much more memory than its input has bytes, for example by keeping a
// copy for each repetition or by believing a length. A few clients could then abort a node.
#include "tests/kvserver/http/parser_memory.hpp"

#include <catch2/catch.hpp>
#include <cstdint>
#include <initializer_list>
#include <random>
#include <sstream>
#include <string>

#include "protocol/encoding.hpp"
#include "transport/connection_machine.hpp"
#include "transport/frame.hpp"

namespace http_test::parser_memory_cases {
namespace {

class Inputs {
 public:
  explicit Inputs(std::uint64_t seed) : random_(seed) {}

  std::size_t below(std::size_t limit) { return random_() % limit; }
  /// Up to `most`, with all orders of magnitude.
  std::size_t size(std::size_t most) { return below(most + 1) >> (below(2) == 0 ? 0 : below(12)); }
  std::string text(std::size_t most) { return std::string(size(most), 'x'); }
  std::string one_of(std::initializer_list<std::string> all) {
    return all.begin()[below(all.size())];
  }
  std::string repeated(const std::string& part, std::size_t bytes_max) {
    std::string all;
    for (std::size_t left = size(bytes_max / part.size()); left != 0; --left) all += part;
    return all;
  }

  std::string request() {
    const std::string head = "PUT /v1/kv/a HTTP/1.1\r\nHost: test\r\n" + fields(30'000);
    if (below(2) == 0) {
      const std::string body = text(100'000);
      const std::size_t claimed = below(4) == 0 ? 1'000'000 : body.size();
      return head + "Content-Length: " + std::to_string(claimed) + "\r\n\r\n" + body;
    }
    const std::string data = "x" + text(2000);
    std::ostringstream chunk;
    chunk << std::hex << data.size() << repeated(";a=b", 2000) << "\r\n" << data << "\r\n";
    const std::string chunks = repeated(chunk.str(), 50'000);
    return head + "Transfer-Encoding: chunked\r\n\r\n" + chunks +
           one_of({"0\r\n" + fields(3000) + "\r\n", "f0000\r\n"});
  }

 private:
  std::string name() {
    return one_of({"Accept", "If-Match", "If-None-Match", "Prefer", "Content-Encoding", "Cookie"});
  }

  // A long field, and then short ones under the same name or a second one.
  std::string fields(std::size_t bytes_max) {
    const std::string first = name();
    const std::string second = name();
    std::string all = first + ": " + text(bytes_max) + "\r\n";
    for (std::size_t left = size(97); left != 0; --left) all += one_of({first, second}) + ":x\r\n";
    return all;
  }

  std::mt19937_64 random_;
};

void for_each_seed(const std::function<std::ptrdiff_t(Inputs&)>& excess) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    Inputs inputs(seed);
    REQUIRE(excess(inputs) <= 0);
  }
}

}  // namespace

TEST_CASE("requests hold memory in proportion to their bytes", "[http][memory]") {
  std::size_t complete = 0;
  for_each_seed([&](Inputs& inputs) {
    std::string bytes = inputs.request();
    if (inputs.below(4) == 0) bytes += inputs.repeated(inputs.request(), 200'000);
    std::list<kv::RequestReader> run;
    const std::ptrdiff_t excess = excess_of_requests(bytes, 16 + inputs.size(65'536), run);
    complete += run.size() - 1;
    return excess;
  });
  CHECK(complete > 200);
}

TEST_CASE("lists whose fields alternate are joined apart", "[http][memory]") {
  const std::string tag(100, 't');
  const std::string fields = "If-Match: " + tag + "\r\nAccept: a\r\n";
  kv::RequestReader reader(kv::ReadLimits{});
  reader.read("GET / HTTP/1.0\r\n" + fields + fields + fields + "\r\n");
  REQUIRE(reader.is_complete());
  CHECK(reader.request().headers.if_match == tag + ", " + tag + ", " + tag);
  CHECK(reader.request().headers.accept == "a, a, a");
}

TEST_CASE("a query holds memory in proportion to its bytes", "[http][memory]") {
  for_each_seed([](Inputs& inputs) {
    const std::string pair = inputs.one_of({"k", "key=%00", "key=+" + inputs.text(8000)});
    return excess_of_query(inputs.repeated(pair + "&", 16'000));
  });
}

TEST_CASE("JSON holds memory in proportion to its bytes", "[http][memory]") {
  for_each_seed([](Inputs& inputs) {
    const std::string part = inputs.one_of({"0,", "[", "[[[0]]],", R"({"":{"":{"":0}}},)",
                                            R"({"a":)", "\"\\n" + inputs.text(300'000) + "\","});
    return excess_of_json("[" + inputs.repeated(part, 400'000) + "0]");
  });
}

TEST_CASE("the Raft port's first frame holds memory in proportion to its bytes", "[wire][memory]") {
  using raft::wire::ConnectionMachine;
  raft::Hello own;
  own.node = {1};
  own.instance = {0, 1};
  own.boot = {1};
  own.address = "127.0.0.1:7001";
  std::size_t greeted = 0;
  for_each_seed([&](Inputs& inputs) {
    raft::Hello hello = own;
    hello.node = {2};
    raft::Bytes frame;
    raft::wire::begin_frame(frame, raft::wire::handshake_version, raft::wire::FrameType::hello, {});
    raft::encode(hello, frame);
    // A changed byte may be part of a length or a count. The checksums are right all the same.
    frame[frame.size() - 1 - inputs.below(frame.size() - raft::wire::frame_header_bytes)] = '\x7f';
    if (inputs.below(4) == 0) frame += inputs.text(1 << 20);
    raft::wire::end_frame(frame, 0);
    const raft::BytesView sent = raft::BytesView(frame).substr(0, 2000);
    const std::size_t portion = 1 + inputs.size(2000);
    return excess_of(sent, 4096, [&] {
      ConnectionMachine machine(ConnectionMachine::Side::listener, own, {});
      for (std::size_t at = 0; at < sent.size(); at += portion) {
        machine.received(sent.substr(at, portion));
      }
      if (machine.peer()) ++greeted;
    });
  });
  CHECK(greeted > 50);
}

}  // namespace http_test::parser_memory_cases
