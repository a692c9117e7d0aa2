// `kvserver certificates`: creates and renews a cluster's TLS files, and creates its token file.
#include "kvserver/commands/commands.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <boost/program_options.hpp>
#include <cerrno>
#include <cstdint>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <map>
#include <optional>
#include <stdexcept>
#include <system_error>

#include <libraft/node.hpp>
#include <libraft/settings.hpp>
#include <libraft/tls.hpp>
#include "kvserver/api/target.hpp"
#include "kvserver/commands/authority.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/http/tls.hpp"
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"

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
  kvserver certificates --renew                       renew all nodes
  kvserver certificates --renew 2                     renew node 2

A renewal keeps a certificate's names and lifetime, and the owner and mode of
its files. With --renew, HOSTS adds names, and ID=HOSTS sets exactly those.

)";

struct NodeOrder {
  std::vector<std::string> hosts;
  int days = 0;
  std::vector<std::string> former_names;  // The names in the certificate being renewed.
};

struct Order {
  std::string folder;
  int days = 0;
  bool has_days = false;  // --days was given.
  bool renews = false;
  std::map<std::uint64_t, NodeOrder> nodes;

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

// Throws if `file` is a symbolic link or contains a PEM block labelled `other_label`. A renewal
// would destroy either, because it writes a regular file with only the certificate or only the key.
void refuse_to_destroy(const fs::path& file, const std::string& other_label) {
  if (fs::is_symlink(file)) {
    throw po::error(file.string() + " is a symbolic link; give --dir the directory of the files");
  }
  if (input::read_lines(file) && load_text(file).find(other_label + "-----") != std::string::npos) {
    throw po::error(file.string() + " holds a " + other_label + ", which a renewal would " +
                    "destroy; keep the certificate in node-ID.pem, and its key in node-ID.key");
  }
}

// Adds node `id` to `order`. If `keeps_names` is set, the new certificate also covers the names in
// the node's current certificate.
void order_node(std::uint64_t id, const std::vector<std::string>& hosts, bool keeps_names,
                Order& order) {
  if (order.nodes.contains(id)) throw po::error("node " + std::to_string(id) + " is listed twice");
  const fs::path file = order.file(id, ".pem").lexically_normal();
  const bool is_present = fs::exists(file);
  if (!order.renews && (is_present || fs::exists(order.file(id, ".key")))) {
    throw po::error("node " + std::to_string(id) + " has its files in " + order.folder +
                    " already; add --renew to replace them, or name another node with ID=HOST");
  }
  refuse_to_destroy(file, "PRIVATE KEY");
  refuse_to_destroy(order.file(id, ".key").lexically_normal(), "CERTIFICATE");
  // Load the node's current certificate. An unreadable or binary file is an error only if
  // `keeps_names` is set, because the host names must then be copied from that file.
  const bool is_read = is_present && (keeps_names || input::read_lines(file));
  const std::string present = is_read ? load_text(file) : "";
  const auto terms = terms_of(present);
  if (hosts.empty() && !terms) {
    throw po::error(file.string() + " is missing or no certificate; name the node's hosts with " +
                    std::to_string(id) + "=HOSTS");
  }
  // Guard against renewing the wrong node. Hosts given without an id are numbered from 1, so
  // `--renew 10.0.0.2` selects node 1 even if that address belongs to node 2. Without an id, the
  // selected node's current certificate must therefore cover the first host.
  if (keeps_names && is_present && !hosts.empty() && !is_certified(present, hosts.front())) {
    throw po::error(file.string() + " is not for " + hosts.front() +
                    "; name the node with ID=HOSTS, or renew all without arguments");
  }
  NodeOrder& node = order.nodes[id];
  node.days = terms && !order.has_days ? terms->days : order.days;
  if (terms) node.former_names = terms->names;
  const auto add = [&](const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      if (is_certifiable(name) && std::ranges::count(node.hosts, name) == 0) {
        node.hosts.push_back(name);
      }
    }
  };
  if (keeps_names) add(node.former_names);
  add(hosts);
  add({"127.0.0.1", "localhost"});
}

void add_node(const std::string& argument, Order& order) {
  if (const auto id = raft::parse_number(argument); order.renews && id.value_or(0) != 0) {
    return order_node(*id, {}, /*keeps_names=*/true, order);
  }
  const std::size_t equals = argument.find('=');
  const bool has_id = equals != std::string::npos;
  const std::uint64_t next = order.nodes.empty() ? 1 : order.nodes.rbegin()->first + 1;
  const std::uint64_t id =
      has_id ? raft::parse_number(argument.substr(0, equals)).value_or(0) : next;
  if (id == 0) throw po::error("'" + shown_text(argument) + "' has no id from 1 before its =");
  std::vector<std::string> hosts;
  for (const auto host : input::list(std::string_view(argument).substr(has_id ? equals + 1 : 0))) {
    if (is_certifiable(hosts.emplace_back(host))) continue;
    throw po::error("'" + shown_text(host) +
                    "' is no IP address or name of a host; write no ports, and blanks between "
                    "nodes");
  }
  order_node(id, hosts, /*keeps_names=*/!has_id, order);
}

void add_present_nodes(Order& order) {
  constexpr std::string_view prefix = "node-";
  std::error_code ignored;
  for (const auto& entry : fs::directory_iterator(order.folder, ignored)) {
    const std::string stem = entry.path().stem();
    const auto id = raft::parse_number(stem.substr(std::min(stem.size(), prefix.size())));
    if (!id || entry.path().filename() != order.file(*id, ".pem").filename()) continue;
    order_node(*id, {}, /*keeps_names=*/true, order);
  }
  if (order.nodes.empty()) throw po::error("there is no node-ID.pem to renew in " + order.folder);
}

// Writes a file under a temporary name until it is published, so that a node never reads a partly
// written file.
class Draft {
 public:
  Draft(const fs::path& file, const std::string& text)
      : file_(file), path_(file.string() + ".new") {
    fs::remove(path_);
    const int draft = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    std::string failure = "cannot write " + path_.string();
    if (draft < 0) throw std::system_error(errno, std::generic_category(), failure);
    bool has_worked = ::write(draft, text.data(), text.size()) == std::ssize(text);
    if (has_worked && !give_access(draft)) {
      failure = "cannot keep the owner and mode of " + file_.string();
      has_worked = false;
    }
    has_worked = has_worked && ::fsync(draft) == 0;
    const int error = errno;
    ::close(draft);
    if (has_worked) return;
    ::unlink(path_.c_str());
    throw std::system_error(error, std::generic_category(), failure);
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
    print_text(stdout, file_.lexically_normal().string() + ": " + purpose + "\n");
  }

 private:
  // Copies the old file's owner, group, mode and access control list to `draft`. This keeps the
  // file readable by the node's user even if root runs the renewal.
  bool give_access(int draft) const {
    struct stat old {};
    if (::stat(file_.c_str(), &old) != 0) {
      return file_.extension() != ".pem" || ::fchmod(draft, 0644) == 0;
    }
    // Copy the old file's owner and group. Setting the group fails if this user is not in that
    // group, which can happen after `chown -R USER`. Ignore that failure if the group's permissions
    // equal those of other users.
    const bool group_matters = (old.st_mode & S_IRWXG) >> 3 != (old.st_mode & S_IRWXO);
    if (::fchown(draft, old.st_uid, old.st_gid) != 0 &&
        (group_matters || ::fchown(draft, old.st_uid, static_cast<gid_t>(-1)) != 0)) {
      return false;
    }
    if (::fchmod(draft, old.st_mode & 0777) != 0) return false;
    constexpr const char* acl = "system.posix_acl_access";
    std::string list(std::size_t{64} << 10, '\0');  // The maximum size of an extended attribute.
    const ssize_t bytes = ::getxattr(file_.c_str(), acl, list.data(), list.size());
    return bytes <= 0 ||
           ::fsetxattr(draft, acl, list.data(), static_cast<std::size_t>(bytes), 0) == 0;
  }

  const fs::path file_;
  const fs::path path_;
};

std::string purpose_of(const NodeOrder& node, const std::string& certificate) {
  std::string purpose = "for --tls-cert; valid " + std::to_string(node.days) + " days for";
  for (const std::string& host : node.hosts) purpose.append(" ").append(host);
  std::string dropped;
  for (const std::string& name : node.former_names) {
    if (std::ranges::count(node.hosts, name) != 0 || is_certified(certificate, name)) continue;
    dropped.append(" ").append(printable(name));
  }
  return dropped.empty() ? purpose : purpose + "; no longer for" + dropped;
}

// Warns if a CA in the chain expires before the certificate, which is unusable from then on.
void warn_of_earlier_end(const raft::TlsFiles& files) {
  const CertificateExpiry first = first_expiry(raft::read_tls(files).value());
  if (!first.is_of_authority) return;
  const auto days = (static_cast<std::time_t>(first.time) - std::time(nullptr)) / 86400;
  print_text(stderr, "warning: " + files.certificate + " is usable for only " +
                         std::to_string(days) + " days, until " + printable(first.name) +
                         " expires\n");
}

// Makes the names in a folder durable, unless this user may not read it or its file system has no
// sync for folders.
void sync_names_in(const fs::path& folder) {
  const int file = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int error = file < 0 || ::fsync(file) != 0 ? errno : 0;
  if (file >= 0) ::close(file);
  if (error == 0 || error == EACCES || error == EINVAL || error == ENOTSUP) return;
  throw std::system_error(error, std::generic_category(), "cannot sync " + folder.string());
}

void create_durably(const fs::path& folder) {
  if (fs::is_directory(folder)) return;
  create_durably(folder.parent_path());
  fs::create_directory(folder);
  sync_names_in(folder.parent_path());
}

Authority load_authority(const fs::path& certificate, const fs::path& key) try {
  return Authority({load_text(certificate), load_text(key)});
} catch (const std::runtime_error& error) {
  // libraft names the cause, if it lies in how a file was saved.
  const auto read = raft::read_tls({"", key, certificate});
  if (!read) throw std::runtime_error(read.error().detail);
  if (!read->warnings.empty()) throw std::runtime_error(error.what() + ("; " + read->warnings[0]));
  throw;
}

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
    create_durably(fs::absolute(folder));
    const KeyPair made = Authority::create();
    Draft(ca_key, made.key).publish("the key of the new CA; keep it off the nodes");
    Draft(ca_certificate, made.certificate).publish("the CA, for --tls-ca and for clients");
  }
  const Authority authority = load_authority(ca_certificate, ca_key);
  for (const auto& [id, node] : order.nodes) {
    const KeyPair made = authority.issue("node " + std::to_string(id), node.hosts, node.days);
    const Draft certificate(order.file(id, ".pem"), made.certificate);
    const Draft key(order.file(id, ".key"), made.key);
    const auto accepted =
        raft::check(raft::TlsFiles{certificate.path(), key.path(), ca_certificate});
    if (!accepted) throw std::runtime_error("the CA is unfit: " + accepted.error().detail);
    certificate.publish(purpose_of(node, made.certificate));
    key.publish("for --tls-key");
    warn_of_earlier_end(
        {order.file(id, ".pem").lexically_normal(), order.file(id, ".key"), ca_certificate});
  }
  // Create a token only with a new CA. An existing cluster has its tokens, perhaps elsewhere.
  if (is_new && !fs::exists(folder / "tokens")) {
    Draft(folder / "tokens", "admin " + random_hex(32) + "\n")
        .publish("an admin token, for --token-file and --join-token-file");
  }
  sync_names_in(folder.empty() ? "." : folder);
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
  add("renew", po::bool_switch(&order.renews), "replace the files of these nodes, or of all");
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
    order.has_days = !given["days"].defaulted();
    if (order.days < 1 || order.days > 3650) throw po::error("--days is a number from 1 to 3650");
    if (order.folder.starts_with('~')) throw po::error("a ~ is not expanded in --dir");
    for (const std::string& node :
         po::collect_unrecognized(parsed.options, po::include_positional)) {
      add_node(node, order);
    }
    if (order.nodes.empty() && order.renews) add_present_nodes(order);
    if (order.nodes.empty()) throw po::error("name the nodes' hosts, such as 10.0.0.1 10.0.0.2");
    make_files(order);
    return exit_code::success;
  } catch (const po::error& error) {
    print_text(stderr, "kvserver certificates: " + usage_error(error) + "\n");
    return exit_code::usage;
  } catch (const std::runtime_error& error) {
    print_text(stderr, "kvserver certificates: " + std::string(error.what()) + "\n");
    return exit_code::failure;
  }
}

}  // namespace kv
