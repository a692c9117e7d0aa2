// A header-only kvserver client that needs only Boost headers. For https, define
// KVSERVER_CLIENT_TLS and link OpenSSL. A Cache may be shared between threads, and remains usable
// in a child process after fork().
#pragma once
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/beast.hpp>
#include <boost/property_tree/json_parser.hpp>
#include <cctype>
#include <charconv>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <future>
#include <iterator>
#include <list>
#include <locale>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>
#ifdef KVSERVER_CLIENT_TLS
// Avoid the umbrella header <boost/asio/ssl.hpp>: in older versions of Boost, it does not compile
// with OpenSSL 4.
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/stream.hpp>
#endif

// Internal encodings and connections. Programs use only the class Cache below.
namespace cache_detail {

namespace asio = boost::asio;
namespace http = boost::beast::http;
namespace base64 = boost::beast::detail::base64;
using boost::system::error_code;
using Clock = std::chrono::steady_clock;
using Duration = std::chrono::milliseconds;
using Json = boost::property_tree::ptree;  // Boost.JSON would require linking a library.

// The maximum number of concurrent calls per Cache. Each call uses its own connection, and each
// deduplicated write its own session.
inline constexpr std::size_t calls_max = 64;
// The client shortens its response timeout to fail over quickly, but only for request bodies up to
// this size. A larger request may be slow even on a healthy node.
inline constexpr std::size_t short_body_max = std::size_t{64} << 10;
// After a slow attempt, the client stops using its short failover timeouts for this long.
inline constexpr std::chrono::minutes slow_for{1};
// kvctl searches error messages for this text.
inline constexpr const char* not_a_url = " is not a URL such as https://host:6001";

inline std::string to_base64(const std::string& bytes) {
  std::string text(base64::encoded_size(bytes.size()), '\0');
  base64::encode(text.data(), bytes.data(), bytes.size());
  return text;
}

inline Json parse_json(const std::string& text) {
  std::istringstream stream(text);
  Json json;
  boost::property_tree::read_json(stream, json);
  return json;
}

// Returns the JSON field `name`. If the value is not valid UTF-8, the server sends it in the field
// `<name>_base64` instead, which this decodes.
inline std::optional<std::string> bytes_in(const Json& json, const std::string& name) {
  if (const auto text = json.get_child_optional(name)) return text->data();
  const auto text = json.get_child_optional(name + "_base64");
  if (!text) return std::nullopt;
  const std::string& encoded = text->data();
  std::string bytes(encoded.size(), '\0');
  bytes.resize(base64::decode(bytes.data(), encoded.data(), encoded.size()).first);
  return bytes;
}

// The values of a read of several keys. The functions below return none for a malformed body.
using Values = std::vector<std::optional<std::string>>;

// The body has a line of lengths, with -1 for an absent key, and then the bytes of the values.
inline Values binary_values(std::string_view body) {
  const std::size_t line_end = body.find('\n');
  if (line_end == body.npos) return {};
  std::string_view bytes = body.substr(line_end + 1);
  Values values;
  for (std::size_t at = 0; at <= line_end;) {
    const std::string_view word = body.substr(at, std::min(body.find(' ', at), line_end) - at);
    at += word.size() + 1;
    values.emplace_back();
    if (word == "-1") continue;
    std::size_t size = 0;
    const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), size);
    if (error != std::errc() || end != word.data() + word.size() || size > bytes.size()) return {};
    values.back().emplace(bytes.substr(0, size));
    bytes.remove_prefix(size);
  }
  if (!bytes.empty()) return {};
  return values;
}

inline Values json_values(const std::string& body) try {
  const Json page = parse_json(body);
  Values values;
  for (const auto& [unnamed, item] : page.get_child("items")) {
    values.push_back(bytes_in(item, "value"));
    if (!values.back() && item.data() != "null") return {};
  }
  return values;
} catch (const boost::property_tree::ptree_error&) {
  return {};
}

inline std::string trimmed(std::string text) {
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  return text.erase(0, text.find_first_not_of(" \t\r\n"));
}

inline std::string or_variable(const std::string& given, const char* variable) {
  const char* const value = given.empty() ? std::getenv(variable) : nullptr;
  return value != nullptr ? value : given;
}

// Returns `path` for a message, unless it may be a key or token in place of its file's path.
inline std::string shown_path(const std::string& path, const std::string& setting) {
  const std::string first = path.substr(0, path.find('/', path.find_first_not_of('/')));
  const bool is_path = path.size() < 16 || ::access(first.c_str(), F_OK) == 0;
  return is_path ? path : "(not shown, since it may be a secret; check " + setting + ")";
}

// Returns the decoded value of a query's parameter.
inline std::optional<std::string> parameter_in(const std::string& query, const std::string& name) {
  const std::size_t found = ("&" + query).find("&" + name + "=");
  if (found == query.npos) return std::nullopt;
  std::string value;
  for (auto at = found + name.size() + 1; at < query.size() && query[at] != '&'; ++at) {
    auto byte = static_cast<unsigned char>(query[at]);
    if (byte == '%' && at + 2 < query.size()) {
      std::from_chars(&query[at + 1], &query[at + 3], byte, 16);
      at += 2;
    }
    value += static_cast<char>(byte);
  }
  return value;
}

// Parses a duration such as "5", "500ms" or "1m30s". Validation is left to the server.
inline Duration parse_duration(std::string text) {
  for (char& each : text) each = static_cast<char>(std::tolower(static_cast<unsigned char>(each)));
  const char* const numerals = "0123456789.";
  double sum = 0;
  for (auto at = text.find_first_of(numerals); at != text.npos;
       at = text.find_first_of(numerals, at)) {
    std::istringstream digits(text.substr(at, text.find_first_not_of(numerals, at) - at));
    digits.imbue(std::locale::classic());
    double number = 0;
    digits >> number;
    at = std::min(text.find_first_not_of(" +", at + digits.str().size()), text.size());
    const auto unit_is = [&](std::string_view unit) { return text.find(unit, at) == at; };
    sum += number * (unit_is("ms") || unit_is("mil") ? 1
                     : unit_is("m")                  ? 60'000
                     : unit_is("h")                  ? 3'600'000
                     : unit_is("d")                  ? 86'400'000
                     : unit_is("w")                  ? 604'800'000
                                                     : 1000);
  }
  return Duration(static_cast<Duration::rep>(std::min(sum, 600'000.0)));
}

inline bool is_loopback(const std::string& host) {
  error_code error;
  const auto address = asio::ip::make_address(host, error);
  return error ? boost::beast::iequals(host, "localhost") : address.is_loopback();
}

// A network error. `is_refusal` means that the TLS handshake failed, so the node read no request.
struct Broken : std::runtime_error {
  explicit Broken(const std::string& why, bool refusal = false)
      : std::runtime_error(why), is_refusal(refusal) {}
  bool is_refusal;
};

// A blocking TCP stream. An operation fails if it makes no progress for the duration `silence`, or
// if the callback `stop` returns true.
class Socket {
 public:
  using lowest_layer_type = asio::ip::tcp::socket;
  Clock::duration silence{};
  std::function<bool()> stop;
  bool has_timed_out = false;

  lowest_layer_type& lowest_layer() { return socket_; }

  void connect(const std::string& host, const std::string& port) {
    error_code error;
    for (const auto& address : asio::ip::tcp::resolver(io_).resolve(host, port, error)) {
      socket_.close(error);
      await([&](auto done) { socket_.async_connect(address.endpoint(), done); }, error);
      if (!error) break;
    }
    if (error) throw Broken(error.message());
    ::fcntl(socket_.native_handle(), F_SETFD, FD_CLOEXEC);
    socket_.set_option(asio::ip::tcp::no_delay(true), error);
  }

  // Between requests, a socket is readable only if the node has closed it.
  bool is_closed() {
    pollfd readable{socket_.native_handle(), POLLIN, 0};
    return ::poll(&readable, 1, 0) != 0;
  }

  std::size_t read_some(asio::mutable_buffer buffer, error_code& error) {
    return await([&](auto done) { socket_.async_read_some(buffer, done); }, error);
  }

  std::size_t write_some(asio::const_buffer buffer, error_code& error) {
    return await([&](auto done) { socket_.async_write_some(buffer, done); }, error);
  }

 private:
  template <class Start>
  std::size_t await(const Start& start, error_code& error) {
    std::optional<std::size_t> moved;
    start([&](const error_code& result, std::size_t bytes = 0) {
      error = result;
      moved = bytes;
    });
    io_.restart();
    const auto deadline = Clock::now() + silence;
    while (!moved && Clock::now() < deadline && !(stop && stop())) {
      io_.run_one_until(std::min(deadline, Clock::now() + Duration(100)));
    }
    // Poll once more before timing out: the response may have arrived while this thread was
    // descheduled.
    if (!moved) io_.poll();
    has_timed_out = !moved;
    if (moved) return *moved;
    socket_.close(error);
    io_.run();
    error = asio::error::timed_out;
    return 0;
  }

  asio::io_context io_{1};
  lowest_layer_type socket_{io_};
};

// An HTTP connection. Its functions throw Broken on failure.
class Connection {
 public:
  using Response = http::response<http::string_body>;
  Socket socket;
  bool has_received = false;  // Whether a byte has arrived since the last request.

  virtual ~Connection() = default;
  virtual void connect(const std::string& host, const std::string& port) {
    socket.connect(host, port);
  }

  void send(std::string_view bytes) {
    has_received = false;
    while (!bytes.empty()) bytes.remove_prefix(write(asio::buffer(bytes.data(), bytes.size())));
  }

  // Calls `goes_on` whenever more of the response has arrived, and stops if it returns false.
  Response receive(const std::function<bool(Response&)>& goes_on) {
    std::string unparsed;
    while (true) {  // A proxy may send interim responses, such as 103, before the final one.
      Response response = receive_one(unparsed, goes_on);
      if (response.result_int() >= 200) return response;
    }
  }

 protected:
  static std::size_t checked(std::size_t bytes, const error_code& error) {
    if (error && error != asio::error::eof) throw Broken(error.message());
    return bytes;
  }

 private:
  Response receive_one(std::string& unparsed, const std::function<bool(Response&)>& goes_on) {
    http::response_parser<http::string_body> parser;
    parser.eager(true);
    parser.body_limit(UINT64_MAX);
    for (bool must_read = unparsed.empty(); !parser.is_done(); must_read = true) {
      if (must_read) {
        const std::size_t bytes = read(asio::buffer(part_));
        if (bytes == 0 && parser.is_header_done() && parser.need_eof()) break;
        if (bytes == 0) throw Broken("the connection closed before the response was complete");
        has_received = true;
        unparsed.append(part_.data(), bytes);
      }
      error_code error;
      while (!error && !unparsed.empty() && !parser.is_done()) {
        unparsed.erase(0, parser.put(asio::buffer(unparsed), error));
      }
      if (error && error != http::error::need_more) throw Broken("not HTTP: " + error.message());
      if (parser.is_header_done() && !goes_on(parser.get())) break;
    }
    return parser.release();
  }

  virtual std::size_t read(asio::mutable_buffer buffer) {
    error_code error;
    const std::size_t bytes = socket.read_some(buffer, error);
    return checked(bytes, error);
  }

  virtual std::size_t write(asio::const_buffer buffer) {
    error_code error;
    const std::size_t bytes = socket.write_some(buffer, error);
    return checked(bytes, error);
  }

  std::vector<char> part_ = std::vector<char>(std::size_t{64} << 10);
};

struct TlsFiles {
  std::string ca, cert, key;
};
using MakeConnection = std::function<std::unique_ptr<Connection>()>;

// Set if any source file of the program is compiled with KVSERVER_CLIENT_TLS. Using a pointer
// instead of an #ifdef keeps the definition of Cache the same in all files.
inline MakeConnection (*load_tls)(const TlsFiles&) = nullptr;

#ifdef KVSERVER_CLIENT_TLS
class TlsConnection final : public Connection {
 public:
  explicit TlsConnection(asio::ssl::context& context) : stream_(socket, context) {}

  void connect(const std::string& host, const std::string& port) override {
    socket.connect(host, port);
    SSL* const ssl = stream_.native_handle();
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) != 1 &&
        (X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), host.c_str(), 0) != 1 ||
         SSL_set_tlsext_host_name(ssl, host.c_str()) != 1)) {
      throw Broken("TLS: the host's name is invalid", true);
    }
    error_code error;
    stream_.handshake(asio::ssl::stream_base::client, error);
    if (const long verdict = SSL_get_verify_result(ssl); verdict != X509_V_OK) {
      const std::string why = X509_verify_cert_error_string(verdict);
      throw Broken("the node's certificate is not trusted: " + why, true);
    }
    const bool is_refusal = error.category() == asio::error::get_ssl_category();
    if (error) throw Broken("the TLS handshake failed: " + error.message(), is_refusal);
  }

  static MakeConnection load(const TlsFiles& files) {
    auto context = std::make_shared<asio::ssl::context>(asio::ssl::context::tls_client);
    SSL_CTX_set_min_proto_version(context->native_handle(), TLS1_2_VERSION);
    context->set_verify_mode(asio::ssl::verify_peer);
    error_code error;
    const auto check = [&](const std::string& what, const std::string& file, const char* setting) {
      if (!error) return;
      const std::string why = std::ifstream(file) ? error.message() : "it cannot be read";
      throw std::invalid_argument(what + " " + shown_path(file, setting) + " is unusable: " + why);
    };
    if (files.ca.empty()) context->set_default_verify_paths(error);
    if (!files.ca.empty()) {
      context->load_verify_file(files.ca, error);
      // Accept an intermediate CA as the trust anchor.
      X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context->native_handle()),
                                  X509_V_FLAG_PARTIAL_CHAIN);
    }
    check("the CA", files.ca, "ca or KV_CA");
    if (!files.cert.empty()) {
      context->use_certificate_chain_file(files.cert, error);
      check("the certificate", files.cert, "cert or KV_CERT");
      const std::string& key = files.key.empty() ? files.cert : files.key;
      context->use_private_key_file(key, asio::ssl::context::pem, error);
      check("the key", key, "key or KV_KEY");
    }
    return [context] { return std::make_unique<TlsConnection>(*context); };
  }

 private:
  std::size_t read(asio::mutable_buffer buffer) override {
    error_code error;
    const std::size_t bytes = stream_.read_some(buffer, error);
    if (error == asio::ssl::error::stream_truncated) return 0;
    // With TLS 1.3, a rejected client certificate is reported by the first read, not by the
    // handshake.
    if (error.category() == asio::error::get_ssl_category()) {
      const int reason = ERR_GET_REASON(static_cast<unsigned long>(error.value()));
      if (reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED ||
          reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA ||
          reason == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED) {
        throw Broken("the node wants a valid client certificate: " + error.message(), true);
      }
    }
    return checked(bytes, error);
  }

  std::size_t write(asio::const_buffer buffer) override {
    error_code error;
    const std::size_t bytes = stream_.write_some(buffer, error);
    if (error) throw Broken(error.message());
    return bytes;
  }

  asio::ssl::stream<Socket&> stream_;
};

inline const bool has_tls = (load_tls = TlsConnection::load) != nullptr;
#endif

// A connection, used by one call at a time.
struct Link {
  std::unique_ptr<Connection> connection;
  std::string url;  // The URL of the connected node.
  Clock::time_point answered;
};

// The client name in an Idempotency-Key, which identifies a session on the server. Only one write
// at a time uses it.
struct Name {
  std::string id;
  std::uint64_t sequence = 0;
  Clock::time_point written;

  static Name random() {
    std::random_device random;
    Name name{std::to_string(random()), 0, {}};
    for (int part = 0; part < 3; ++part) name.id += "-" + std::to_string(random());
    return name;
  }

  // The cluster expires a session after an hour without a write.
  bool is_usable() const {
    return !id.empty() && Clock::now() - written <= std::chrono::minutes(30);
  }

  std::string next_idempotency_key() {
    written = Clock::now();
    return id + ":" + std::to_string(++sequence);
  }
};

struct Credentials {
  std::string token;
  TlsFiles files;
  MakeConnection tls;  // Created when the first https URL is used.

  // Whether HOST:PORT without a scheme means https.
  bool prefers_tls(const std::string& host) const {
    return !files.ca.empty() || !files.cert.empty() || (!token.empty() && !is_loopback(host));
  }
};

// Runs `work` on a thread of its own, and ignores its failure. The destructor asks it to stop, and
// waits for it.
class Background {
 public:
  explicit Background(std::function<void(Background&)> work) {
    state_->thread = std::thread([this, work = std::move(work)] {
      try {
        work(*this);
      } catch (const std::exception&) {
        // No caller waits for the result.
      }
      is_done_ = true;
    });
  }
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;

  ~Background() {
    // A forked child lacks the thread, so it can neither join it nor destroy what it waits on.
    if (owner_ != ::getpid()) {
      [[maybe_unused]] const State* const leaked = state_.release();
      return;
    }
    state_->stop.set_value();
    state_->thread.join();
  }

  bool is_done() const { return is_done_; }
  bool is_stopped() const { return !sleep(Duration(0)); }
  // Returns false as soon as the work should stop.
  bool sleep(Duration pause) const {
    return state_->stopped.wait_for(pause) == std::future_status::timeout;
  }

 private:
  struct State {
    std::promise<void> stop;
    std::future<void> stopped = stop.get_future();
    std::thread thread;
  };

  const pid_t owner_ = ::getpid();
  std::atomic<bool> is_done_{false};
  std::unique_ptr<State> state_ = std::make_unique<State>();
};

class Admission;
class LockClient;  // See lock.hpp.

// What the threads that miss one key share. Shared::mutex guards the fields that are not atomic.
struct Fill {
  Clock::time_point begun = Clock::time_point::min();  // When the work for `value` began.
  std::string value;
  std::atomic<bool> lacks_lock{false};  // A thread computes without the cluster's lock.
};

// State shared by all calls on one Cache. Copying it yields empty state, because a copied Cache is
// an independent client.
struct Shared {
  Shared() = default;
  Shared(const Shared&) noexcept {}
  // A move keeps what was read from the files, since a pipe cannot be read again.
  Shared(Shared&& other) noexcept : credentials(std::move(other.credentials)) {}
  Shared& operator=(const Shared&) noexcept {
    clear();
    credentials.reset();
    return *this;
  }

  void clear() noexcept {
    idle_links.clear();
    idle_names.clear();
    in_flight = 0;
    waiting.clear();
    fills.clear();
    outage.reset();
    slow_until = Clock::time_point::min();
  }

  template <class Item>
  Item take(std::vector<Item>& idle) {
    const std::lock_guard lock(mutex);
    if (idle.empty()) return {};
    Item item = std::move(idle.back());
    idle.pop_back();
    return item;
  }

  template <class Item>
  void keep(std::vector<Item>& idle, Item item) {
    const std::lock_guard lock(mutex);
    idle.push_back(std::move(item));
  }

  std::shared_ptr<Fill> fill_of(const std::string& key) {
    const std::lock_guard lock(mutex);
    for (auto each = fills.begin(); each != fills.end();) {
      each = each->second.expired() ? fills.erase(each) : std::next(each);
    }
    std::shared_ptr<Fill> fill = fills[key].lock();
    if (!fill) fills[key] = fill = std::make_shared<Fill>();
    return fill;
  }

  mutable std::mutex mutex;  // Guards the non-atomic fields below, and Cache::nodes.
  std::optional<Credentials> credentials;
  pid_t owner = 0;  // The process that owns the fields below. Used to detect a fork().
  std::vector<Link> idle_links;
  std::vector<Name> idle_names;
  std::size_t in_flight = 0;
  std::list<Admission*> waiting;
  std::map<std::string, std::weak_ptr<Fill>> fills;
  std::optional<std::string> outage;  // Why the last finished call found no serving node.
  // Until this time, every attempt uses the full timeout rather than a shortened one.
  std::atomic<Clock::time_point> slow_until{Clock::time_point::min()};
  std::atomic<std::uint64_t> closings{0};             // Counts the calls of Cache::close().
  std::list<std::unique_ptr<Background>> background;  // These free locks during an outage.
};

// Holds one of the `calls_max` slots for a call, or queues the call until a slot is free.
class Admission {
 public:
  explicit Admission(Shared& shared) : shared_(shared) {
    const std::lock_guard lock(shared_.mutex);
    is_admitted_ = shared_.in_flight < calls_max;
    if (is_admitted_) ++shared_.in_flight;
    if (!is_admitted_) shared_.waiting.push_back(this);
    has_waited_ = !is_admitted_;
  }
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;

  ~Admission() {
    const std::lock_guard lock(shared_.mutex);
    if (!is_admitted_) {
      shared_.waiting.remove(this);
    } else if (shared_.waiting.empty()) {
      --shared_.in_flight;
    } else {
      shared_.waiting.front()->is_admitted_ = true;
      shared_.waiting.front()->admitted_.notify_one();
      shared_.waiting.pop_front();
    }
  }

  // Returns false if `stop` ends the wait.
  bool wait(const std::function<bool()>& stop) {
    while (has_waited_ && !wait_for(Duration(stop ? 100 : 60'000))) {
      if (stop && stop()) return false;
    }
    return true;
  }

  // Reports an outage to a call that had to wait for its slot. If the last finished call found no
  // serving node, returns that call's error. Always empty for a call that did not wait.
  std::optional<std::string> outage() const {
    if (!has_waited_) return std::nullopt;
    const std::lock_guard lock(shared_.mutex);
    return shared_.outage;
  }

 private:
  bool wait_for(Duration duration) {
    std::unique_lock lock(shared_.mutex);
    return admitted_.wait_for(lock, duration, [this] { return is_admitted_; });
  }

  Shared& shared_;
  std::condition_variable admitted_;
  bool is_admitted_ = false;
  bool has_waited_ = false;
};

}  // namespace cache_detail

// All calls throw Cache::Error if they fail, and std::invalid_argument for unusable options.
class Cache {
 public:
  using Verb = boost::beast::http::verb;
  using Request = boost::beast::http::request<boost::beast::http::string_body>;
  using Response = boost::beast::http::response<boost::beast::http::string_body>;
  using Index = std::uint64_t;
  using Duration = std::chrono::milliseconds;

  // A node's URL in two parts. For "https://db1:6001/path", `host` is "https://db1" and `port` is
  // "6001/path". The scheme, the port number and the path are optional.
  struct Node {
    std::string host;
    std::string port;
  };

  // A string option that is left empty is read once from the environment variable shown beside it.
  struct Options {
    std::string urls{};         // KV_URLS, separated by commas or spaces; used if `nodes` is empty.
    std::string ca{};           // KV_CA; without it, https trusts the system's authorities.
    std::string cert{};         // KV_CERT, the file of a client certificate.
    std::string key{};          // KV_KEY, the private key's file, if the key is not in `cert`.
    std::string token{};        // KV_TOKEN
    std::string token_file{};   // KV_TOKEN_FILE, a file that contains only the token.
    Duration patience{10'000};  // For how long a call is retried.
    Duration timeout{2'000};    // The server's deadline for one attempt.
    // Whether a result counts only with kvserver's header X-Raft-Node. Turn this off only if your
    // program identifies the server in another way, as kvctl does.
    bool checks_server = true;
  };

  enum class Applied { no, unknown, yes };

  struct Error : std::runtime_error {
    using std::runtime_error::runtime_error;
    unsigned status = 0;  // 0 if no node has answered.
    std::string code;     // The server's error code, such as "no_leader", or empty.
    std::string detail;   // The server's explanation, or the network error.
    Applied applied = Applied::no;
  };

  struct Entry {
    std::string key;
    std::string value;
    Index index = 0;  // The log index of the key's last change.
    bool is_pinned = false;
  };

  struct Operation {
    enum Kind { get, put, erase, incr, touch };
    Kind kind = get;
    std::string key{};
    std::string value{};            // For put.
    long by = 1;                    // For incr.
    std::optional<Duration> ttl{};  // For put, incr and touch.
    // If set, the key must have last changed at this log index. 0 requires that the key is absent.
    std::optional<Index> cas{};
    std::optional<bool> pin{};  // Whether the key is safe from eviction until it expires.
    bool keeps_ttl = false;     // In place of `ttl`: the key keeps its deadline and its pin.
  };

  struct Result {
    std::string outcome;  // "created", "replaced", "deleted", "found" or "not_found"
    std::optional<std::string> value;
    Index index = 0;
  };

  struct Event {
    std::string type;  // "put", "delete", "expire", "evict", or "overflow" if events were lost.
    Index index = 0;
    std::string key;
    std::optional<std::string> value;
  };

  struct Watch {
    std::string prefix{};
    // The log index to start at. By default, the watch starts after all acknowledged writes.
    std::optional<Index> from{};
    bool keys_only = false;
    std::function<bool()> stop{};  // Polled every 100 ms. Returning true ends the watch.
    // How long an established watch retries during an outage. Defaults to Options::patience if the
    // caller has changed that option, and to no limit otherwise.
    std::optional<Duration> patience{};
  };

  // A request to any route of the HTTP API.
  struct Call {
    Verb method = Verb::get;
    std::string path{};
    std::string query{};
    std::string body{};
    std::vector<std::pair<std::string, std::string>> headers{};
    std::optional<Duration> timeout{};  // In place of Options::timeout.
    // If set, receives the body of a 200 response in chunks, and returns false to stop. If the
    // connection breaks once streaming has begun, the call is not retried and throws an Error with
    // status 200.
    std::function<bool(std::string_view)> receive{};
    // Polled every 100 ms. If it returns true, the call throws an Error.
    std::function<bool()> stop{};
  };

  // Do not read, change or copy the fields below while another thread is calling this Cache.
  std::vector<Node> nodes{};  // Requests are sent to the first node.
  Options options{};

  // Creates a client and validates its options and the files they specify. A client created without
  // open() validates them on its first call.
  static Cache open(Options given) {
    Cache cache;
    cache.options = std::move(given);
    cache.prepare();
    for (const Node& node : cache.nodes) cache.route_to(node);
    return cache;
  }

  // Returns a client for one node, with this client's options and credentials. It does not read
  // the token again, since that may have come from a pipe.
  Cache for_node(const Node& node) const {
    Cache cache;
    cache.nodes = {node};
    cache.options = options;
    const std::lock_guard lock(shared_.mutex);
    cache.shared_.credentials = shared_.credentials;
    return cache;
  }

  // Closes the idle connections, and ends other threads' waits for a lock or in fill_once() with an
  // Error. Later calls work as usual.
  void close() {
    ++shared_.closings;
    const std::lock_guard lock(shared_.mutex);
    shared_.idle_links.clear();
  }

  std::optional<std::string> get(const std::string& key) {
    Response response = send(Verb::get, key);
    if (response.result_int() != 200) return std::nullopt;
    return std::move(response.body());
  }

  // Returns the values in the same order as `keys`. Uses several requests if there are many keys or
  // the values are large.
  std::vector<std::optional<std::string>> get_many(const std::vector<std::string>& keys) {
    constexpr std::size_t query_bytes_max = 7000;  // A proxy may limit the request line to 8 KiB.
    // The server accepts 128 query parameters, and the timeout takes one of them.
    constexpr std::size_t parameters_max = 127;
    std::size_t keys_max = parameters_max;
    std::vector<std::optional<std::string>> values;
    while (values.size() < keys.size()) {
      std::string query;
      std::size_t count = 0;
      for (; count < keys_max && values.size() + count < keys.size(); ++count) {
        const std::string next = "&key=" + percent_encode(keys[values.size() + count]);
        if (query.size() + next.size() > query_bytes_max) break;
        query += next;
      }
      if (count < 2) {
        values.push_back(get(keys[values.size()]));
      } else if (!append_values(query.substr(1), count, values)) {
        keys_max = count / 2;
        continue;
      }
      // Let `keys_max` grow back after a success. Large values may have forced it down, and the
      // remaining keys may have smaller ones.
      keys_max = std::min(keys_max + 1 + keys_max / 4, parameters_max);
    }
    return values;
  }

  // Returns the key's remaining time to live, Duration::max() if it never expires, or nothing if it
  // does not exist.
  std::optional<Duration> ttl(const std::string& key) {
    const Response response = send(Verb::get, key);
    if (response.result_int() == 404) return std::nullopt;
    const std::string seconds(succeeded(response, Verb::get)["X-KV-TTL"]);
    if (seconds.empty()) return Duration::max();
    return std::chrono::seconds(std::stoll(seconds));
  }

  // Stores `value` under `key`. `query` holds extra URL parameters, such as "ttl=60&pin=true".
  // A failed condition, or "ttl=keep" for an absent key, is an Error with the status 412.
  void set(const std::string& key, const std::string& value, const std::string& query = "") {
    request(on_key(Verb::put, key, query, value));
  }

  void erase(const std::string& key) { send(Verb::delete_, key); }

  // Deletes the key, and returns whether it existed.
  bool remove(const std::string& key) {
    const Response response = send(Verb::delete_, key, "strict=true");
    if (response.result_int() == 404) return false;
    succeeded(response, Verb::delete_);
    return true;
  }

  // Deletes all keys with the prefix and returns how many were deleted. It sends batch requests,
  // which are safe to retry. The server's delete-by-prefix request is not, because it accepts no
  // Idempotency-Key.
  std::size_t erase_prefix(const std::string& prefix) {
    if (prefix.empty()) throw std::invalid_argument("an empty prefix matches every key");
    std::size_t count = 0;
    std::vector<Operation> operations;
    const auto flush = [&] {
      for (const Result& result : batch(std::exchange(operations, {}))) {
        if (result.outcome == "deleted") ++count;
      }
    };
    const auto add = [&](const Entry& each) {
      operations.push_back({Operation::erase, each.key});
      if (operations.size() == 128) flush();
    };
    try {
      visit_pages(prefix, add, "keys=true", "cancel-claims");
      flush();
    } catch (Error& error) {
      if (count == 0) throw;
      error.applied = Applied::unknown;
      reword(error, std::to_string(count) + " keys are deleted, and then: " + error.what());
      throw;
    }
    return count;
  }

  long incr(const std::string& key, const std::string& query = "") {
    return std::stol(request(on_key(Verb::post, key, "op=incr&" + query)).body());
  }

  std::optional<Entry> entry(const std::string& key, const std::string& query = "") {
    Response response = send(Verb::get, key, query);
    if (response.result_int() == 404) return std::nullopt;
    const Index index = index_of(succeeded(response, Verb::get));
    return Entry{key, std::move(response.body()), index, response["X-KV-Pin"] == "true"};
  }

  // Writes the value only if the key was last changed at log index `index`. An `index` of 0
  // requires that the key does not exist. Returns the log index of the write, or nothing if the
  // condition fails.
  std::optional<Index> cas(const std::string& key, const std::string& value, Index index,
                           const std::string& query = "") {
    const Response response =
        send(Verb::put, key, "cas=" + std::to_string(index) + "&" + query, value);
    if (response.result_int() == 412) return std::nullopt;
    return index_of(succeeded(response, Verb::put));
  }

  // Sets the key's TTL. A `ttl` of 0 means no expiry. Returns whether the key exists.
  bool touch(const std::string& key, Duration ttl, const std::string& query = "") {
    const Response response = send(Verb::post, key, "op=touch&ttl=" + text_of(ttl) + "&" + query);
    // Treat 410 as success. It means that an earlier attempt of this request was applied, but the
    // server can no longer return the key's value from that attempt. touch() needs no value.
    const unsigned status = response.result_int();
    if (status != 404 && status != 410) succeeded(response, Verb::post);
    return status != 404;
  }

  std::vector<Entry> list(const std::string& prefix, const std::string& query = "") {
    std::vector<Entry> entries;
    const auto keep = [&](const Entry& each) { entries.push_back(each); };
    for_each(prefix, keep, query);
    return entries;
  }

  // Calls `visit` for each key with the prefix, fetching one page at a time. Returns the log index
  // of the first page. A watch that starts after that index misses no change made during the
  // listing.
  Index for_each(const std::string& prefix, const std::function<void(const Entry&)>& visit,
                 const std::string& query = "") {
    return visit_pages(prefix, visit, query, nullptr);
  }

  // Applies all operations or none. A failed `cas` is an Error with the status 412.
  std::vector<Result> batch(const std::vector<Operation>& operations) {
    if (operations.empty()) return {};
    std::string body;
    for (const Operation& each : operations) body += (body.empty() ? "[" : ",") + json_of(each);
    const auto answer =
        cache_detail::parse_json(request({Verb::post, "/v1/batch", "", body + "]"}).body());
    std::vector<Result> results;
    for (const auto& [unnamed, each] : answer.get_child("results")) {
      results.push_back({text_in(each, "outcome"), cache_detail::bytes_in(each, "value"),
                         number_in(each, "change_index")});
    }
    return results;
  }

  // Calls `handle` once for each change, in order, until `handle` returns false. If the connected
  // node fails, the watch resumes on another node. An "overflow" event means that changes were
  // lost, so the caller should reread the data.
  void watch(const Watch& what, const std::function<bool(const Event&)>& handle) {
    Watcher watcher{handle, what.from};
    Call call{Verb::get, "/v1/watch"};
    call.receive = [&](std::string_view part) { return watcher.take(part); };
    call.stop = what.stop;
    const bool is_patience_set = options.patience != Options{}.patience;
    const Duration outage_max =
        what.patience.value_or(is_patience_set ? options.patience : Duration::max());
    while (true) {
      call.query = "format=ndjson&prefix=" + percent_encode(what.prefix);
      if (what.keys_only) call.query += "&keys=true";
      if (watcher.next) call.query += "&from=" + std::to_string(*watcher.next);
      try {
        succeeded(exchange(call, watcher.has_begun ? outage_max : options.patience), Verb::get);
      } catch (const Error& error) {
        if (watcher.is_handling) throw;
        if (what.stop && what.stop()) return;
        const bool has_gap = error.status == 410 && watcher.next;
        if (error.status != 200 && !has_gap) throw;
        if (has_gap) watcher.restart_at_present();
      }
      if (watcher.is_done) return;
      watcher.drop_incomplete();
      std::this_thread::sleep_for(Duration(50));
    }
  }

  // Returns the key's value. If it has none, one client computes it while the others wait. If the
  // key is deleted meanwhile, the computed value is returned, but not stored.
  std::string fill_once(const std::string& key, const std::function<std::string()>& compute,
                        const std::string& query = "") {
    if (cache_detail::parameter_in(query, "ttl") == "keep") {
      throw std::invalid_argument("a missing key has no ttl to keep");
    }
    const std::function<bool()> is_closed = closing();
    const Clock::time_point made = Clock::now();
    std::shared_ptr<cache_detail::Fill> shared;
    std::optional<Entry> lock;
    std::set<std::string> claims;
    while (!lock) {
      Response response = shared ? get_or_claim(key) : send(Verb::get, key);
      if (response.result_int() == 200) return std::move(response.body());
      if (!shared) shared = shared_.fill_of(key);
      {
        // A result whose work began before this call was made may be outdated for it.
        const std::lock_guard guard(shared_.mutex);
        if (shared->begun > made) return shared->value;
      }
      if (response.count("X-KV-Claim") != 0) claims.emplace(response["X-KV-Claim"]);
      // Deletions keep outdating the others' values, so a turn would never come for all waiters.
      if (claims.size() >= 3 && !shared->lacks_lock.exchange(true)) break;
      lock = lock_or_wait(key, is_closed);
      if (!lock && is_closed()) throw closed_error();
    }
    const auto leave = [&] {
      if (lock) return unlock(*lock);
      shared->lacks_lock = false;
    };
    std::string value;
    try {
      const Clock::time_point begun = Clock::now();
      value = fill(key, compute, query);
      const std::lock_guard guard(shared_.mutex);
      shared->value = value;
      shared->begun = begun;
    } catch (...) {
      leave();
      throw;
    }
    leave();
    return value;
  }

  // Sends a request for one key. Returns the response if its status is 2xx, 404, 410 or 412, and
  // throws otherwise.
  Response send(Verb method, const std::string& key, const std::string& query = "",
                const std::string& body = "") {
    return exchange(on_key(method, key, query, body), options.patience);
  }

  // Sends the call and returns a successful response, or throws. A write that may have been applied
  // is retried only if it is a single-key write or a batch, because the server deduplicates only
  // those.
  Response request(const Call& call) {
    Response response = exchange(call, options.patience);
    succeeded(response, call.method);
    return response;
  }

  // Percent-encodes arbitrary bytes for use in a URL path or query value.
  static std::string percent_encode(const std::string& text) {
    const char* const digits = "0123456789ABCDEF";
    std::string encoded;
    for (const char character : text) {
      const auto byte = static_cast<unsigned char>(character);
      if ((byte >= 'a' && byte <= 'z') || (byte >= '0' && byte <= '9')) {
        encoded += character;
      } else {
        encoded += {'%', digits[byte / 16], digits[byte % 16]};
      }
    }
    return encoded;
  }

 private:
  friend class cache_detail::LockClient;

  using Clock = cache_detail::Clock;
  using Json = cache_detail::Json;
  using Link = cache_detail::Link;
  using Name = cache_detail::Name;

  struct Route {
    std::string url, host, port, path, token;
    cache_detail::MakeConnection tls;  // Empty for plain HTTP.
  };

  // The progress of one attempt.
  enum class Stage { connecting, sent, streaming };

  // The properties of a call that determine its retries and timeouts.
  struct Kind {
    bool is_write = false;
    bool is_keyed = false;              // The request is a write with an Idempotency-Key.
    std::optional<Duration> timeout{};  // Set if the call overrides Options::timeout.
    std::optional<Duration> wait{};     // How long a long poll waits for a change.
    bool has_large_body = false;
  };

  // The timeouts of one attempt. `timeout` is sent to the server. `connecting` and `answering`
  // limit how long the client waits for the connection and for response data.
  struct Limits {
    bool is_short = false;
    Duration timeout{}, connecting{}, answering{};
  };

  // The result of one attempt: either a response for the caller or a failure.
  struct Outcome {
    std::optional<Response> response{};
    Error failure{""};
    Stage stage = Stage::connecting;
    Clock::time_point streamed{};  // When the stage became `streaming`.
    bool is_reused = false;
    bool was_closed = false;  // The node had closed the reused connection.
    bool is_untrusted = false;
  };

  // Parses the lines of a watch response into events. It buffers the events of a log entry until
  // the entry's last event arrives; only that event has an id. Without buffering, a watch
  // interrupted in the middle of an entry would deliver some events twice after resuming.
  struct Watcher {
    const std::function<bool(const Event&)>& handle;
    std::optional<Index> next;
    std::string line{};
    std::vector<Event> waiting{};
    bool has_begun = false, has_lost_events = false, is_handling = false, is_done = false;

    bool take(std::string_view part) {
      has_begun = true;
      for (auto end = part.find('\n'); end != part.npos && !is_done; end = part.find('\n')) {
        take_line(cache_detail::parse_json(line.append(part.substr(0, end))));
        line.clear();
        part.remove_prefix(end + 1);
      }
      line.append(part);
      return !is_done;
    }

    void take_line(const Json& json) {
      const bool has_id = json.count("id") != 0;
      const Index index = number_in(json, has_id ? "id" : "index");
      // After losing events, the watch restarts. Report "overflow" on the first line of the new
      // stream, which shows that the watch is active again. If told earlier, the caller could
      // reread the data too soon and miss changes made before the restart.
      if (std::exchange(has_lost_events, false)) waiting.push_back({"overflow", index, "", {}});
      if (const std::string type = text_in(json, "event"); type != "progress") {
        if (type == "overflow") waiting.clear();
        waiting.push_back(
            {type, index, text_in(json, "key"), cache_detail::bytes_in(json, "value")});
        if (!has_id) return;
      } else if (!waiting.empty() && waiting.back().index > index) {
        // This "progress" line is for an index before that of the buffered events. Keep buffering
        // them, because their log entry may have more events.
        return;
      }
      next = index + 1;
      is_handling = true;
      for (const Event& event : std::exchange(waiting, {})) is_done = is_done || !handle(event);
      is_handling = false;
    }

    void restart_at_present() {
      next.reset();
      has_lost_events = true;
    }

    void drop_incomplete() {
      line.clear();
      waiting.clear();
    }
  };

  // Appends the values of the query's `count` keys. Returns false if they are too many for one
  // request.
  bool append_values(const std::string& query, std::size_t count, cache_detail::Values& values) {
    try {
      Call call{Verb::get, "/v1/kv", query};
      call.headers.emplace_back("Accept", "application/vnd.kvserver.values");
      const std::string body = std::move(request(call).body());
      // A server of 0.14.0 ignores the header Accept.
      cache_detail::Values part = has_prefix(body, "{") ? cache_detail::json_values(body)
                                                        : cache_detail::binary_values(body);
      if (part.size() != count) {
        throw local_error("the response for " + std::to_string(count) +
                          " keys is truncated or malformed");
      }
      std::move(part.begin(), part.end(), std::back_inserter(values));
      return true;
    } catch (const Error& error) {
      if (error.status != 413 && error.status != 414) throw;
      return false;
    }
  }

  // Implements for_each(). Only the first request has the preference, which may be null.
  Index visit_pages(const std::string& prefix, const std::function<void(const Entry&)>& visit,
                    const std::string& query, const char* preference) {
    const std::string all = "prefix=" + percent_encode(prefix) + "&" + query;
    std::optional<Index> first;
    std::string after;
    do {
      Call call{Verb::get, "/v1/kv", all + after};
      if (!first && preference != nullptr) call.headers.emplace_back("Prefer", preference);
      const auto page = cache_detail::parse_json(request(call).body());
      if (!first) first = number_in(page, "index");
      for (const auto& [unnamed, item] : page.get_child("items")) {
        visit({text_in(item, "key"), text_in(item, "value"), number_in(item, "change_index"),
               text_in(item, "pin") == "true"});
      }
      after = page.count("next") != 0 ? "&after=" + text_in(page, "next") : "";
    } while (!after.empty());
    return *first;
  }

  // Returns the computed value, or one that another client has set. The caller holds the lock.
  std::string fill(const std::string& key, const std::function<std::string()>& compute,
                   const std::string& query) {
    Response response = get_or_claim(key);
    // The previous lock holder may have just stored the value.
    if (response.result_int() == 200) return std::move(response.body());
    const std::string claim(response["X-KV-Claim"]);  // Empty below cluster version 6.
    const auto cas = cache_detail::parameter_in(query, "cas");
    std::string added = cas ? "" : "cas=0&";
    if (!claim.empty() && cas.value_or("0") == "0") added += "claim=" + claim + "&";
    // The server would take a conditional write for a lock, and pin it.
    if (!cache_detail::parameter_in(query, "pin")) added += "pin=false&";
    std::string value = compute();
    if (send(Verb::put, key, added + query, value).result_int() != 412) return value;
    return get(key).value_or(std::move(value));
  }

  Response get_or_claim(const std::string& key) {
    Call read = on_key(Verb::get, key, "");
    read.headers.emplace_back("Prefer", "claim");
    return exchange(read, options.patience);
  }

  // Tries to acquire the key's lock for fill_once(). If another client holds it, waits up to 2 s
  // for the lock to change, and returns nothing.
  std::optional<Entry> lock_or_wait(const std::string& key, const std::function<bool()>& stop) {
    std::string lock = "fill/" + key;
    Response response;
    try {
      response = send(Verb::put, lock, "cas=0&pin=true&ttl=30", "1");
    } catch (const Error& error) {
      if (error.status != 403) throw;
      // The access token may be restricted to a key prefix, so retry with a lock name that starts
      // with `key`.
      lock = key + ".fill-lock";
      response = send(Verb::put, lock, "cas=0&pin=true&ttl=30", "1");
    }
    if (response.result_int() != 412) {
      return Entry{lock, "1", index_of(succeeded(response, Verb::put))};
    }
    await_release(lock, std::string(response["X-Raft-Index"]), stop);
    return std::nullopt;
  }

  // Waits with a long poll. If the node refuses that, as when its watches are used up, polls.
  void await_release(const std::string& lock, const std::string& index,
                     const std::function<bool()>& stop) {
    const Duration wait(2000);
    Call poll = on_key(Verb::get, lock, "wait=" + text_of(wait) + "&index=" + index);
    poll.stop = stop;
    try {
      // A long poll adds its wait to the patience, so this makes one attempt.
      exchange(poll, -wait);
    } catch (const Error&) {
      for (const auto begun = Clock::now(); since(begun) < wait;) {
        if (!sleep(Duration(200), stop) || !get(lock)) return;
      }
    }
  }

  // Returns a function that tells whether close() has been called since.
  std::function<bool()> closing() const {
    return [this, before = shared_.closings.load()] { return shared_.closings != before; };
  }

  static Error closed_error() { return local_error("the client was closed"); }

  static Error local_error(const std::string& why) {
    Error error(why);
    error.detail = why;
    return error;
  }

  // Releases the lock, unless it has expired and another client has acquired it.
  void unlock(const Entry& lock) {
    try {
      send(Verb::delete_, lock.key, "cas=" + std::to_string(lock.index));
    } catch (const Error&) {
      // Ignore the error, because the lock expires anyway.
    }
  }

  // Waits for a free call slot, and sends the call with retries. Returns a response whose status is
  // a success, 404, 410 or 412.
  Response exchange(const Call& call, Duration patience) {
    prepare();
    const Kind kind = kind_of(call);
    patience = std::min(patience, Duration::max() / 2);  // Prevents overflow in later additions.
    // Streams and long polls bypass the limit on concurrent calls. They would occupy a slot for a
    // long time, and a stream's callback may make further calls.
    if (call.receive || kind.wait) return retry(call, kind, patience);
    const auto made = Clock::now();
    const auto unsent = [&](const std::string& why) {
      return concluded(local_error("not sent, since " + why), kind.is_write, Applied::no);
    };
    cache_detail::Admission admission(shared_);
    if (!admission.wait(call.stop)) throw unsent("the call was stopped");
    // During an outage, deduct the wait for a slot from the retry time (`patience`), so that queued
    // calls fail in time. A call that was queued only because of load keeps its full retry time.
    if (const auto outage = admission.outage()) {
      patience -= since(made);
      if (patience <= Duration(0)) throw unsent("earlier calls have failed: " + *outage);
    }
    return retry(call, kind, patience);
  }

  // Sends the call, and tries the next node after a retryable failure. This function and
  // limits_of() implement the retry rules in docs/server/clients.md.
  Response retry(const Call& call, const Kind& kind, Duration patience) {
    const auto begun = Clock::now();
    const auto left = [&] { return patience + kind.wait.value_or(Duration(0)) - since(begun); };
    Link link = shared_.take(shared_.idle_links);
    Name name = kind.is_keyed ? shared_.take(shared_.idle_names) : Name{};
    std::string idempotency_key = name.is_usable() ? name.next_idempotency_key() : "";
    Error reported("");
    Applied applied = Applied::no;
    bool is_first = true, may_reconnect = true, may_rename = true;
    for (std::size_t untrusted = 0;;) {
      const auto [node, count] = node_in_use();
      const Limits limits = limits_of(kind, is_first && count > 1 ? patience : Duration(0), left());
      const Route route = route_to(node);
      // Each attempt to open takes a new name, so that a late one cannot revive a name in use.
      const bool is_opening = kind.is_keyed && idempotency_key.empty();
      if (is_opening) name = Name::random();
      Outcome outcome = is_opening ? attempt(link, route, opening_of(call),
                                             name.next_idempotency_key(), kind, limits)
                                   : attempt(link, route, call, idempotency_key, kind, limits);
      if (is_opening && outcome.response) {
        idempotency_key = name.next_idempotency_key();
        continue;
      }
      const bool has_streamed = outcome.stage == Stage::streaming;
      if (outcome.response) {
        if (has_streamed && call.path == "/v1/watch") leave(node);
        finish(std::move(link), std::move(name), std::nullopt);
        return std::move(*outcome.response);
      }
      const Error& failure = outcome.failure;
      // The session has expired, and no earlier attempt can have been applied. So it is safe to
      // retry under a new client name.
      if (failure.code == "session_expired" && applied == Applied::no &&
          std::exchange(may_rename, false)) {
        idempotency_key.clear();
        continue;
      }
      if (kind.is_write && !is_opening) applied = std::max(applied, failure.applied);
      const bool may_repeat = kind.is_keyed || applied == Applied::no;
      if (outcome.was_closed && may_repeat && std::exchange(may_reconnect, false)) continue;
      is_first = false;
      // Report the latest failure, but do not replace a server's error response with a network
      // error, which is less informative.
      if (reported.status == 0 || failure.status != 0) reported = failure;
      untrusted = outcome.is_untrusted ? untrusted + 1 : 0;
      const bool is_stopped = call.stop && call.stop();
      if (!is_stopped && !is_refusal(failure)) leave(node);
      const bool is_outage = !is_stopped && is_retryable(failure);
      const bool is_long_outage = call.receive && since(begun) > std::chrono::seconds(10);
      const Duration pause(is_long_outage ? 500 : 50);
      if (is_outage && may_repeat && untrusted < count && (limits.is_short || pause <= left()) &&
          sleep(pause, call.stop)) {
        continue;
      }
      if (is_opening || failure.code == "session_expired") name = {};
      finish(std::move(link), std::move(name),
             is_outage ? std::optional(reported.detail) : std::nullopt);
      throw concluded(reported, kind.is_write, applied);
    }
  }

  // Returns the write that opens a name for `call`. Its condition never holds. The cluster executes
  // number 1 of a name again once it has forgotten the name, so no real write may have that number.
  static Call opening_of(const Call& call) {
    constexpr Index never = (Index{1} << 53) - 1;
    Call opening{Verb::delete_, call.path, "cas=" + std::to_string(never)};
    if (call.path == "/v1/batch") {
      Operation erasure{Operation::erase, first_key_in(call.body)};
      erasure.cas = never;
      opening = {Verb::post, call.path, "", "[" + json_of(erasure) + "]"};
    }
    for (const auto& header : call.headers) {
      if (boost::beast::iequals(header.first, "Authorization")) opening.headers.push_back(header);
    }
    opening.stop = call.stop;
    return opening;
  }

  // The caller's token may write this key. Any key serves for a batch that the server will refuse.
  static std::string first_key_in(const std::string& batch) {
    const Json operations = document_in(batch);
    const std::string key = operations.empty() ? "" : text_in(operations.front().second, "key");
    return key.empty() ? "-" : key;
  }

  // Chooses the timeouts of one attempt. They are shortened for a quick failover only if `patience`
  // leaves time for another attempt.
  Limits limits_of(const Kind& kind, Duration patience, Duration left) const {
    const Duration timeout = kind.timeout.value_or(options.timeout);
    const Duration margin = std::min(Duration(1000), std::max(timeout / 2, left));
    Limits limits{patience > short_silence() && Clock::now() > shared_.slow_until.load(), timeout,
                  std::min(timeout, options.timeout) + margin,
                  timeout + margin + kind.wait.value_or(Duration(0))};
    if (!limits.is_short) return limits;
    limits.connecting = short_silence() / 2;
    if ((kind.is_keyed || !kind.is_write) && !kind.timeout && !kind.wait && !kind.has_large_body) {
      limits.timeout = std::min(Duration(800), timeout);
      limits.answering = short_silence();
    }
    return limits;
  }

  Duration short_silence() const { return std::min(Duration(1000), options.timeout * 3 / 2); }

  Outcome attempt(Link& link, const Route& route, const Call& call,
                  const std::string& idempotency_key, const Kind& kind, const Limits& limits) {
    const auto begun = Clock::now();
    Outcome outcome;
    try {
      const std::string bytes = serialized(route, call, idempotency_key, limits.timeout);
      Response response = transfer(link, route, call, bytes, limits, outcome);
      const unsigned status = response.result_int();
      if (status < 300 || is_absent(call, response) || status == 410 || status == 412) {
        outcome.response = std::move(response);
      } else {
        outcome.failure = error_in(response, route.url + ": ");
      }
    } catch (const cache_detail::Broken& broken) {
      const auto connection = std::move(link.connection);
      outcome.was_closed =
          outcome.is_reused && !connection->has_received && !connection->socket.has_timed_out;
      outcome.is_untrusted = broken.is_refusal;
      Error& failure = outcome.failure = Error(route.url + ": " + broken.what());
      failure.detail = broken.what();
      if (outcome.stage == Stage::sent && !broken.is_refusal) failure.applied = Applied::unknown;
      if (outcome.stage == Stage::streaming) failure.status = 200;
    }
    const auto answered = outcome.stage == Stage::streaming ? outcome.streamed : Clock::now();
    if (!kind.wait && answered - begun > short_silence() / 2) {
      shared_.slow_until = answered + cache_detail::slow_for;
    }
    return outcome;
  }

  // Sends a request and receives its response, on a new connection if the link has no usable one.
  Response transfer(Link& link, const Route& route, const Call& call, const std::string& bytes,
                    const Limits& limits, Outcome& outcome) const {
    auto& connection = link.connection;
    // Reuse a connection only if it has been idle for at most a minute, because the server closes
    // idle connections after 75 s.
    outcome.is_reused = connection && link.url == route.url &&
                        Clock::now() - link.answered <= std::chrono::minutes(1) &&
                        !connection->socket.is_closed();
    if (!outcome.is_reused) {
      connection = route.tls ? route.tls() : std::make_unique<cache_detail::Connection>();
    }
    cache_detail::Socket& socket = connection->socket;
    socket.stop = call.stop;
    socket.silence = limits.connecting;
    if (!outcome.is_reused) connection->connect(route.host, route.port);
    link.url = route.url;
    socket.silence = limits.answering;

    outcome.stage = Stage::sent;
    connection->send(bytes);
    Response response = connection->receive([&](Response& partial) {
      check_server(partial);
      if (call.method == Verb::head) return false;
      if (!call.receive || partial.result_int() != 200) return true;
      if (std::exchange(outcome.stage, Stage::streaming) == Stage::sent) {
        outcome.streamed = Clock::now();
      }
      // An idle watch gets a heartbeat every 15 s, so allow a longer silence than that.
      socket.silence = call.timeout.value_or(options.timeout) + std::chrono::seconds(18);
      return call.receive(std::exchange(partial.body(), {}));
    });
    socket.stop = nullptr;
    link.answered = Clock::now();
    if (outcome.stage == Stage::streaming || call.method == Verb::head || !response.keep_alive()) {
      connection.reset();
    }
    return response;
  }

  // Another server, such as a proxy with a page of its own, cannot vouch for a value, a miss or a
  // write.
  void check_server(const Response& response) const {
    const unsigned status = response.result_int();
    const bool is_result = status / 100 == 2 || status == 404 || status == 410 || status == 412;
    if (!options.checks_server || !is_result || response.count("X-Raft-Node") != 0) return;
    throw cache_detail::Broken("a response with the status " + std::to_string(status) +
                               " is not from a kvserver: it lacks the header X-Raft-Node");
  }

  static Kind kind_of(const Call& call) {
    using cache_detail::parameter_in;
    using cache_detail::parse_duration;
    const bool is_write = writes(call.method);
    const bool is_on_key = has_prefix(call.path, "/v1/kv/");
    Kind kind{is_write, is_write && (is_on_key || call.path == "/v1/batch"), call.timeout};
    if (const auto own = parameter_in(call.query, "timeout")) kind.timeout = parse_duration(*own);
    if (!is_write && is_on_key && parameter_in(call.query, "index")) {
      kind.wait = parse_duration(parameter_in(call.query, "wait").value_or("30s"));
    }
    kind.has_large_body = call.body.size() > cache_detail::short_body_max;
    return kind;
  }

  static bool is_retryable(const Error& error) {
    return error.status == 0 || error.status == 500 || (error.status >= 502 && error.status <= 504);
  }

  // Whether every other node would refuse the request too, so that switching nodes is pointless.
  static bool is_refusal(const Error& error) {
    return error.status / 100 == 4 || error.code == "memory_full";
  }

  // Returns false if `stop` ends the pause.
  static bool sleep(Duration pause, const std::function<bool()>& stop) {
    for (const Duration step(50); pause > Duration(0); pause -= step) {
      if (stop && stop()) return false;
      std::this_thread::sleep_for(step);
    }
    return true;
  }

  static Duration since(Clock::time_point start) {
    return std::chrono::duration_cast<Duration>(Clock::now() - start);
  }

  static std::string serialized(const Route& route, const Call& call,
                                const std::string& idempotency_key, Duration timeout) {
    // Add a `timeout` parameter if the call sets a timeout, or if its route is known to wait for
    // the cluster. Routes that never wait reject the parameter.
    const bool waits = call.timeout || call.path == "/v1/batch" || call.path == "/v1/watch" ||
                       has_prefix(call.path, "/v1/kv");
    std::string query = call.query;
    if (waits && ("&" + query).find("&timeout=") == query.npos) {
      query = "timeout=" + text_of(timeout) + (query.empty() ? "" : "&") + query;
    }
    Request request(call.method, route.path + call.path + "?" + query, 11);
    request.set("Host", authority(route.host, route.port));
    if (!route.token.empty()) request.set("Authorization", "Bearer " + route.token);
    if (!idempotency_key.empty()) request.set("Idempotency-Key", idempotency_key);
    for (const auto& [name, value] : call.headers) request.set(name, value);
    if (call.method != Verb::get || !call.body.empty()) request.content_length(call.body.size());
    std::ostringstream head;
    head << request.base();
    return head.str() + call.body;
  }

  // Initializes the client before a call. The environment and the token file are read only the
  // first time.
  void prepare() {
    const std::lock_guard lock(shared_.mutex);
    if (nodes.empty()) nodes = parse_urls(cache_detail::or_variable(options.urls, "KV_URLS"));
    if (!shared_.credentials) shared_.credentials = read_credentials(options);
    // After a fork, clear the inherited state. The child must not use the parent's sessions or
    // connections, or count the parent's calls as in flight.
    if (std::exchange(shared_.owner, ::getpid()) != ::getpid()) shared_.clear();
  }

  // Returns a finished call's connection and client name to their pools, for reuse.
  void finish(Link link, Name name, std::optional<std::string> outage) {
    if (link.connection) shared_.keep(shared_.idle_links, std::move(link));
    if (!name.id.empty()) shared_.keep(shared_.idle_names, std::move(name));
    const std::lock_guard lock(shared_.mutex);
    shared_.outage = std::move(outage);
  }

  std::pair<Node, std::size_t> node_in_use() {
    const std::lock_guard lock(shared_.mutex);
    return {nodes.front(), nodes.size()};
  }

  // Switches from `failed` to the next node, unless another thread has already switched.
  void leave(const Node& failed) {
    const std::lock_guard lock(shared_.mutex);
    if (nodes.front().host != failed.host || nodes.front().port != failed.port) return;
    std::rotate(nodes.begin(), nodes.begin() + 1, nodes.end());
  }

  Route route_to(const Node& node) {
    const std::lock_guard lock(shared_.mutex);
    cache_detail::Credentials& credentials = *shared_.credentials;
    const std::size_t mark = node.host.find("://");
    const bool has_scheme = mark != std::string::npos;
    const std::size_t slash = std::min(node.port.find('/'), node.port.size());
    Route route;
    route.host = node.host.substr(has_scheme ? mark + 3 : 0);
    if (has_prefix(route.host, "[")) route.host = route.host.substr(1, route.host.size() - 2);
    const bool is_tls =
        has_scheme ? has_prefix(node.host, "https:") : credentials.prefers_tls(route.host);
    route.port = node.port.substr(0, slash);
    route.path = node.port.substr(slash);
    route.url = (is_tls ? "https://" : "http://") + authority(route.host, route.port) + route.path;
    route.token = credentials.token;
    if (!is_tls) return route;
    if (cache_detail::load_tls == nullptr) {
      throw std::invalid_argument(route.url + " needs TLS: define KVSERVER_CLIENT_TLS");
    }
    if (!credentials.tls) credentials.tls = cache_detail::load_tls(credentials.files);
    route.tls = credentials.tls;
    return route;
  }

  static std::vector<Node> parse_urls(std::string urls) {
    std::replace(urls.begin(), urls.end(), ',', ' ');
    std::istringstream words(urls);
    std::vector<Node> parsed;
    for (std::string url; words >> url;) parsed.push_back(parse_url(url));
    if (parsed.empty()) throw std::invalid_argument("no node is named: give URLs or set KV_URLS");
    return parsed;
  }

  static Node parse_url(std::string url) {
    if (url.find('@') != url.npos) {
      throw std::invalid_argument("a URL has a user's name; give a token in its place");
    }
    const std::size_t begin = has_prefix(url, "https://") ? 8 : has_prefix(url, "http://") ? 7 : 0;
    const std::string given = url;
    url.erase(std::max(begin, url.find_last_not_of('/') + 1));
    const std::size_t end = std::min(url.find('/', begin), url.size());
    const std::size_t bracket = url[begin] == '[' ? url.find(']') : begin;
    const std::size_t colon = std::min(url.find(':', bracket), end);
    const std::string usual = begin == 8 ? "443" : begin == 7 ? "80" : "";
    const std::string port = colon == end ? usual : url.substr(colon + 1, end - colon - 1);
    if (colon == begin || bracket > end || url.find_first_of("?#") != url.npos || port.empty() ||
        port.size() > 5 || port.find_first_not_of("0123456789") != url.npos ||
        std::stoi(port) == 0 || std::stoi(port) > 65535) {
      throw std::invalid_argument("\"" + given + "\"" + cache_detail::not_a_url);
    }
    return {url.substr(0, colon), port + url.substr(end)};
  }

  static cache_detail::Credentials read_credentials(const Options& given) {
    using cache_detail::or_variable;
    cache_detail::Credentials read;
    read.files = {or_variable(given.ca, "KV_CA"), or_variable(given.cert, "KV_CERT"),
                  or_variable(given.key, "KV_KEY")};
    if (read.files.cert.empty() && !read.files.key.empty()) {
      throw std::invalid_argument("the key " +
                                  cache_detail::shown_path(read.files.key, "key or KV_KEY") +
                                  " is given without a certificate");
    }
    read.token = read_token(given);
    return read;
  }

  static std::string read_token(const Options& given) {
    using cache_detail::or_variable;
    std::string text =
        given.token_file.empty() ? or_variable(given.token, "KV_TOKEN") : given.token;
    const std::string file = text.empty() ? or_variable(given.token_file, "KV_TOKEN_FILE") : "";
    if (text.empty() && file.empty()) return "";
    if (!file.empty()) {
      text.resize(1 << 20);
      text.resize(static_cast<std::size_t>(std::ifstream(file).read(&text[0], 1 << 20).gcount()));
      if (text.size() == 1 << 20) throw std::invalid_argument(file + " is too large for a token");
    }
    if (has_prefix(text, "\xef\xbb\xbf")) text.erase(0, 3);  // The byte order mark.
    std::string token = cache_detail::trimmed(text);
    if (token.empty() && !file.empty()) {
      throw std::invalid_argument("the token file " +
                                  cache_detail::shown_path(file, "token_file or KV_TOKEN_FILE") +
                                  " is empty or cannot be read");
    }
    const auto is_blank = [](unsigned char byte) { return byte <= ' ' || byte == 0x7f; };
    if (token.empty() || std::any_of(token.begin(), token.end(), is_blank)) {
      throw std::invalid_argument(file.empty() ? "the token has blanks or control characters"
                                               : file + " must hold the token alone");
    }
    return token;
  }

  static bool writes(Verb method) { return method != Verb::get && method != Verb::head; }

  // Whether the response is a 404 for a missing key or resource. A wrong URL path also yields 404,
  // but must not be mistaken for a cache miss or a successful write.
  static bool is_absent(const Call& call, const Response& response) {
    return response.result_int() == 404 && call.method != Verb::put &&
           response.body().find("no such route") == std::string::npos;
  }

  static const Response& succeeded(const Response& response, Verb method) {
    if (response.result_int() < 300) return response;
    const Error error = error_in(response, "");
    throw concluded(error, writes(method), error.applied);
  }

  // Returns an empty document for other text than JSON, such as a proxy's error page.
  static Json document_in(const std::string& text) try {
    return cache_detail::parse_json(text);
  } catch (const boost::property_tree::json_parser_error&) {
    return {};
  }

  static Error error_in(const Response& response, const std::string& origin) {
    const Json problem = document_in(response.body());
    const std::string code = text_in(problem, "code");
    const std::string detail = cache_detail::bytes_in(problem, "detail")
                                   .value_or(cache_detail::trimmed(response.body().substr(0, 500)));
    const std::string status = std::to_string(response.result_int());
    Error error(origin + status + (code.empty() ? "" : " " + code) + ": " + detail);
    error.status = response.result_int();
    error.code = code;
    error.detail = detail;
    const auto applied = response["X-KV-Applied"];
    if (applied == "unknown" || (applied.empty() && error.status >= 500)) {
      error.applied = Applied::unknown;
    }
    if (applied == "yes") error.applied = Applied::yes;
    return error;
  }

  static Error concluded(Error error, bool is_write, Applied applied) {
    error.applied = applied;
    if (!is_write) return error;
    const char* const verdict = applied == Applied::no    ? " (not applied)"
                                : applied == Applied::yes ? " (applied)"
                                                          : " (it may have been applied)";
    reword(error, error.what() + std::string(verdict));
    return error;
  }

  static void reword(Error& error, const std::string& message) {
    static_cast<std::runtime_error&>(error) = std::runtime_error(message);
  }

  static std::string json_of(const Operation& operation) {
    if (operation.ttl && operation.keeps_ttl) {
      throw std::invalid_argument("an operation has either a ttl or keeps_ttl");
    }
    const char* const names[] = {"get", "put", "delete", "incr", "touch"};
    std::string json = R"({"op":")" + std::string(names[operation.kind]) + R"(","key_base64":")" +
                       cache_detail::to_base64(operation.key) + '"';
    if (operation.kind == Operation::put) {
      json += R"(,"value_base64":")" + cache_detail::to_base64(operation.value) + '"';
    }
    if (operation.kind == Operation::incr) json += R"(,"by":)" + std::to_string(operation.by);
    if (operation.ttl) json += R"(,"ttl":")" + text_of(*operation.ttl) + '"';
    if (operation.keeps_ttl) json += R"(,"ttl":"keep")";
    if (operation.pin) json += *operation.pin ? R"(,"pin":true)" : R"(,"pin":false)";
    if (operation.cas) json += R"(,"cas":)" + std::to_string(*operation.cas);
    return json + "}";
  }

  static Call on_key(Verb method, const std::string& key, const std::string& query,
                     const std::string& body = "") {
    return {method, "/v1/kv/" + percent_encode(key), query, body};
  }

  // Reads the index from the ETag, which a proxy may have made weak (W/"7").
  static Index index_of(const Response& response) {
    const std::string tag(response["ETag"]);
    if (tag.find('"') == tag.npos) throw Error("the response has no ETag; is this a kvserver?");
    return std::stoull(tag.substr(tag.find('"') + 1));
  }

  static std::string text_in(const Json& json, const std::string& name) {
    return cache_detail::bytes_in(json, name).value_or("");
  }

  static Index number_in(const Json& json, const std::string& name) {
    return std::strtoull(text_in(json, name).c_str(), nullptr, 10);
  }

  static std::string text_of(Duration duration) {
    const auto count = duration.count();
    return count % 1000 == 0 ? std::to_string(count / 1000) + "s" : std::to_string(count) + "ms";
  }

  static std::string authority(const std::string& host, const std::string& port) {
    const std::string name = host.find(':') == host.npos ? host : "[" + host + "]";
    return port.find_first_not_of("0123456789") == port.npos ? name + ":" + port : name;
  }

  static bool has_prefix(const std::string& text, const char* prefix) {
    return text.rfind(prefix, 0) == 0;
  }

  cache_detail::Shared shared_;
};
