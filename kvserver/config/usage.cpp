#include "kvserver/config/usage.hpp"

#include <boost/algorithm/string/replace.hpp>
#include <boost/program_options/errors.hpp>
#include <boost/program_options/options_description.hpp>
#include <cstddef>
#include <sstream>

#include <libraft/settings.hpp>
#include "kvserver/api/help.hpp"
#include "kvserver/api/target.hpp"
#include "kvserver/input/characters.hpp"

namespace kv {
namespace {

// Formats one entry of the help, with `term` on the left and `meaning` wrapped in a second column.
std::string help_entry(const std::string& term, const std::string& meaning) {
  constexpr std::size_t column = 28;
  constexpr std::size_t width = 80;
  std::string lines;
  std::string line = "  " + term + " ";
  std::istringstream stream(meaning);
  bool is_full = line.size() > column;
  for (std::string word; stream >> word; is_full = false) {
    if (std::string value; word == "(default:" && stream >> value) word += " " + value;
    if (is_full || line.size() + 1 + word.size() > width) {
      lines += line.substr(0, line.find_last_not_of(' ') + 1) + "\n";
      line.clear();
    }
    if (line.size() < column) line.resize(column, ' ');
    line += " " + word;
  }
  return lines + line + "\n";
}

}  // namespace

std::string overview() {
  return version_line() + R"(: a replicated key-value store

Usage:
  kvserver FLAGS                         run a node
  kvserver certificates HOST...          make a CA, certificates and a token
  kvserver inspect DIR|FILE              verify a data directory or a backup
  kvserver replace [--then-exit] FLAGS   rejoin after data was corrupted or lost
  kvserver recover --data=DIR --keep=ID  recover from the loss of a majority
  kvserver bench HOST:PORT               measure throughput and latency
  kvserver help [COMMAND]                print this page, or that of a command
  kvserver version                       print the version

To try it, run a single node with temporary data (browsers refuse port 6000):
  kvserver --dev --http=127.0.0.1:6001

To start a cluster, make its certificates and a token:
  kvserver certificates 10.0.0.1 10.0.0.2 10.0.0.3
Copy ca.pem, tokens and node-N.* to each host, and run there with its id as N:
  kvserver --node=N --http=:6001 --raft=:7000 --token-file=tokens \
           --tls-cert=node-N.pem --tls-key=node-N.key --tls-ca=ca.pem \
           --members=1=10.0.0.1:7000,2=10.0.0.2:7000,3=10.0.0.3:7000

A flag is written --name=VALUE or --name VALUE. It overrides the variable
KVSERVER_NAME, which overrides the line "name = VALUE" in the file of --config.
)";
}

std::string replace_usage() {
  return R"(kvserver replace [--then-exit] FLAGS

Replaces a stopped node whose data is corrupt or lost, under the same id. It has
the cluster remove the old member, moves the node's files into replaced-TIME/ in
the data directory, and joins as a new member. After a failure, repeat it.

FLAGS are the node's usual ones, which kvserver help lists. It needs --join if
the log is lost, and --join-token-file if the cluster has tokens.

)" + help_entry("--then-exit", "exit once the cluster has accepted the node");
}

std::string flag_lines(const boost::program_options::options_description& described) {
  std::string lines;
  for (const auto& flag : described.options()) {
    std::string term = "--" + flag->long_name();
    std::string meaning = flag->description();
    if (flag->semantic()->min_tokens() != 0) {
      const std::string value = flag->format_parameter();  // "NAME" or "NAME (=DEFAULT)".
      const std::size_t name_end = value.find(" (=");
      term += "=" + value.substr(0, name_end);
      if (name_end != std::string::npos) meaning += " (default: " + value.substr(name_end + 3);
    }
    lines += help_entry(term, meaning);
  }
  return lines;
}

std::string shown_text(std::string_view written) {
  return printable(raft::without_secrets(written));
}

void print_text(std::FILE* stream, std::string_view text) {
  std::fputs(input::escaped(text, input::Kept::lines).c_str(), stream);
}

std::string usage_error(const boost::program_options::error& error) {
  using Unknown = boost::program_options::error_with_no_option_name;
  std::string text = error.what();
  if (const auto* unknown = dynamic_cast<const Unknown*>(&error)) {
    const std::string word = unknown->get_option_name();
    boost::replace_first(text, word, word.substr(0, word.find_first_of("= ")));
  }
  return raft::without_secrets(text);
}

}  // namespace kv
