// `kvserver certificates`: the files that a cluster needs for TLS and tokens.
#include "kvserver/process/commands.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <boost/program_options.hpp>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <stdexcept>
#include <system_error>

#include <libraft/node.hpp>
#include <libraft/settings.hpp>
#include "kvserver/api/target.hpp"
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/process/authority.hpp"
#include "kvserver/process/exit_code.hpp"
#include "kvserver/process/usage.hpp"

namespace kv {
namespace {

namespace fs = std::filesystem;
namespace po = boost::program_options;

constexpr const char* certificates_usage = R"(kvserver certificates [FLAGS] [ID=]HOST[,HOST...] ...

Makes node-ID.pem and node-ID.key for each argument, which lists the addresses
and names at which clients reach that node. Ids count from 1 unless given. It
signs with ca.pem and ca.key. If there are none, it makes them, and a token.

  kvserver certificates 10.0.0.1 10.0.0.2 10.0.0.3    a new cluster
  kvserver certificates 4=10.0.0.4,kv4.example        a further node

)";

struct Order {
  std::string folder;
  int days = 0;
  bool renews = false;
  std::map<std::uint64_t, std::vector<std::string>> hosts;  // By node.

  fs::path file(std::uint64_t node, const char* extension) const {
    return fs::path(folder) / ("node-" + std::to_string(node) + extension);
  }
};

std::string load_text(const fs::path& file) {
  const auto lines = input::read_lines(file);
  if (!lines) {
    throw std::runtime_error("cannot read " + file.string() + ": " + lines.error().detail);
  }
  std::string text;
  for (const std::string& line : *lines) text.append(line).append("\n");
  return text;
}

void add_node(const std::string& argument, Order& order) {
  const std::size_t equals = argument.find('=');
  const bool has_id = equals != std::string::npos;
  const std::uint64_t next = order.hosts.empty() ? 1 : order.hosts.rbegin()->first + 1;
  const std::uint64_t id =
      has_id ? raft::parse_number(argument.substr(0, equals)).value_or(0) : next;
  if (id == 0) throw po::error("'" + printable(argument) + "' has no id from 1 before its =");
  std::vector<std::string>& hosts = order.hosts[id];
  if (!hosts.empty()) throw po::error("node " + std::to_string(id) + " is listed twice");
  for (const auto host : input::list(std::string_view(argument).substr(has_id ? equals + 1 : 0))) {
    if (is_certifiable(hosts.emplace_back(host))) continue;
    throw po::error("'" + printable(host) +
                    "' is no IP address or name of a host; write no ports, and blanks between "
                    "nodes");
  }
  // Ids count from 1, so `--renew 10.0.0.2` would give node 1 the certificate of node 2.
  if (order.renews && !has_id && fs::exists(order.file(id, ".pem")) &&
      !is_certified(load_text(order.file(id, ".pem")), hosts.front())) {
    throw po::error(order.file(id, ".pem").lexically_normal().string() + " is not for " +
                    hosts.front() + "; say which node is meant with ID=" + argument);
  }
  for (const char* const own : {"127.0.0.1", "localhost"}) {
    if (std::ranges::count(hosts, own) == 0) hosts.emplace_back(own);
  }
  if (!order.renews && (fs::exists(order.file(id, ".pem")) || fs::exists(order.file(id, ".key")))) {
    throw po::error("node " + std::to_string(id) + " has its files in " + order.folder +
                    " already; add --renew to replace them, or name another node with ID=HOST");
  }
}

// A file that is written under another name, so that a node never reads half of it.
class Draft {
 public:
  Draft(const fs::path& file, const std::string& text)
      : file_(file), path_(file.string() + ".new") {
    fs::remove(path_);
    std::ofstream stream(path_, std::ios::binary);
    if (!(stream << text << std::flush)) {
      throw std::system_error(errno, std::generic_category(), "cannot write " + path_.string());
    }
    if (file.extension() == ".pem") {
      fs::permissions(path_, fs::perms::group_read | fs::perms::others_read, fs::perm_options::add);
    }
  }
  ~Draft() {
    std::error_code ignored;
    fs::remove(path_, ignored);
  }
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;

  std::string path() const { return path_; }
  void publish(const std::string& purpose) const {
    fs::rename(path_, file_);
    std::cout << file_.lexically_normal().string() << ": " << purpose << '\n';
  }

 private:
  const fs::path file_;
  const fs::path path_;
};

void make_files(const Order& order) {
  ::umask(S_IRWXG | S_IRWXO);
  const fs::path folder = order.folder;
  const fs::path ca_certificate = folder / "ca.pem";
  const fs::path ca_key = folder / "ca.key";
  const bool is_new = !fs::exists(ca_certificate) && !fs::exists(ca_key);
  if (is_new && order.renews) {
    throw std::runtime_error("--renew needs the cluster's ca.pem and ca.key in " + order.folder);
  }
  if (is_new) {
    fs::create_directories(folder);
    const KeyPair made = Authority::create();
    Draft(ca_key, made.key).publish("the key of the new CA; keep it off the nodes");
    Draft(ca_certificate, made.certificate).publish("the CA, for --tls-ca and for clients");
  }
  const Authority authority({load_text(ca_certificate), load_text(ca_key)});
  for (const auto& [id, hosts] : order.hosts) {
    const KeyPair made = authority.issue("node " + std::to_string(id), hosts, order.days);
    const Draft certificate(order.file(id, ".pem"), made.certificate);
    const Draft key(order.file(id, ".key"), made.key);
    const auto accepted =
        raft::check(raft::TlsFiles{certificate.path(), key.path(), ca_certificate});
    if (!accepted) throw std::runtime_error("the CA is unfit: " + accepted.error().detail);
    std::string purpose = "for --tls-cert; valid " + std::to_string(order.days) + " days for";
    for (const std::string& host : hosts) purpose.append(" ").append(host);
    certificate.publish(purpose);
    key.publish("for --tls-key");
  }
  // A cluster that has its CA has its tokens too, perhaps elsewhere.
  if (is_new && !fs::exists(folder / "tokens")) {
    Draft(folder / "tokens", "admin " + random_hex(32) + "\n")
        .publish("an admin token, for --token-file and --join-token-file");
  }
}

}  // namespace

int run_certificates(const std::vector<std::string>& arguments) {
  Order order;
  po::options_description described;
  auto add = described.add_options();
  add("dir", po::value(&order.folder)->value_name("DIR")->default_value("."),
      "directory of the files");
  add("days", po::value(&order.days)->value_name("N")->default_value(365),
      "how long a node's certificate is valid");
  add("renew", po::bool_switch(&order.renews), "replace the files of these nodes");
  add("help,h", "print this help, and exit");
  try {
    const po::parsed_options parsed = po::command_line_parser(arguments).options(described).run();
    po::variables_map given;
    po::store(parsed, given);
    if (given.count("help") != 0) {
      std::cout << certificates_usage << flag_lines(described);
      return exit_code::success;
    }
    po::notify(given);
    if (order.days < 1 || order.days > 3650) throw po::error("--days is a number from 1 to 3650");
    if (order.folder.starts_with('~')) throw po::error("a ~ is not expanded in --dir");
    for (const std::string& node :
         po::collect_unrecognized(parsed.options, po::include_positional)) {
      add_node(node, order);
    }
    if (order.hosts.empty()) throw po::error("name the nodes' hosts, such as 10.0.0.1 10.0.0.2");
    make_files(order);
    return exit_code::success;
  } catch (const po::error& error) {
    std::cerr << "kvserver certificates: " << error.what() << '\n';
    return exit_code::usage;
  } catch (const std::runtime_error& error) {
    std::cerr << "kvserver certificates: " << error.what() << '\n';
    return exit_code::failure;
  }
}

}  // namespace kv
