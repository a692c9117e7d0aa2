// kvctl: the table of commands, their help, and the exit code for each error.
#include "kvserver/kvctl/commands.hpp"

#include "kvserver/input/not_found.hpp"
#include "kvserver/kvctl/signals.hpp"

namespace kvctl {
namespace {

struct Command {
  std::string name;
  std::string words;  // The names of the command's arguments. Optional ones are in brackets.
  std::string help;
  Exit (*run)(Cache&, const Arguments&);
  std::vector<Option> options{};
};

std::vector<Option> common_options() {
  return {{"urls", "URLS", "the nodes, separated by commas (KV_URLS, or localhost:6000)"},
          {"ca", "FILE", "the CA of the nodes' certificates (KV_CA)"},
          {"cert", "FILE", "a client certificate (KV_CERT)"},
          {"key", "FILE", "the key of that certificate (KV_KEY)"},
          {"token-file", "FILE", "a file with the token (KV_TOKEN_FILE, or KV_TOKEN itself)"},
          {"timeout", "DURATION", "how long a node may take for one request"},
          {"patience", "DURATION", "how long to retry on the other nodes (10s)"},
          {"json", "", "print JSON, one object on each line"},
          {"help", "", "show the commands, or the options of one"},
          {"version", "", "show the version"}};
}

std::vector<Option> lock_options() {
  return {{"wait", "DURATION", "give up after this time, or with 0 at once (for ever)"},
          {"min-hold", "DURATION", "keep the lock this long, even if the program ends sooner"},
          {"ttl", "DURATION", "how long the lock outlasts a holder that has died (30s)"},
          {"key-prefix", "PREFIX", "put this before the key lock/NAME, if the token needs it"}};
}

std::vector<Command> all_commands() {
  const Option ttl{"ttl", "DURATION", "let the key expire after this time; keep: as it does now"};
  const Option pin{"pin", "", "never evict the key; --pin=false declines or removes a lock's pin",
                   true};
  const Option cas{"cas", "INDEX",
                   "only if the key last changed at this index, or with 0 is absent"};
  const Option stale{"stale", "", "read what one node has, also without a leader"};
  const Option keys{"keys", "", "leave out the values"};
  const Option prefix{"prefix", "", "delete all keys that begin with KEY, and print how many"};
  const Option from{"from", "INDEX", "begin at this index"};
  const Option source{"from", "FILE",
                      "take the value from this file, or with - from the standard input"};
  const Option count{"count", "N", "end after this many events"};
  const Option wait{"wait", "DURATION", "wait this long for the cluster to become healthy"};
  const Option learner{"learner", "", "let the node copy the data without a vote"};
  return {
      {"get", "KEY", "print a value", get_key, {stale}},
      {"put", "KEY [VALUE]", "write a value", put_key, {source, ttl, pin, cas}},
      {"delete", "KEY", "delete a key", delete_keys, {cas, prefix}},
      {"incr", "KEY [BY]", "add to a number and print the sum", increment_key, {ttl, pin}},
      {"touch", "KEY TTL", "set a key's time to live", touch_key, {pin}},
      {"list", "[PREFIX]", "print keys and values", list_keys, {keys, stale}},
      {"import", "[FILE]", "write the keys that list --json has printed", import_keys},
      {"watch", "[PREFIX]", "print changes as they happen", watch_keys, {from, count, keys}},
      {"lock", "NAME -- COMMAND...", "run a program under a lock", run_under_lock, lock_options()},
      {"status", "", "say whether the cluster is healthy", show_status, {wait}},
      {"members", "", "list the members", list_members},
      {"members add",
       "ID RAFT HTTP",
       "add a node that runs with --join=wait",
       add_member,
       {learner}},
      {"members remove", "ID", "remove a member", remove_member},
      {"members replace", "OLD ID RAFT HTTP", "swap a voter for such a node", replace_member},
      {"transfer", "[ID]", "move the leadership", transfer_leadership},
      {"compare", "", "compare the data of all members", compare_replicas},
      {"trust", "ID", "settle a split with this member's data", trust_replica},
      {"backup", "FILE", "save and verify a backup", back_up, {stale}},
  };
}

std::string usage_of(const Command& command) {
  return command.name + (command.words.empty() ? "" : " ") + command.words;
}

void print_options(const std::string& heading, const std::vector<Option>& options) {
  if (options.empty()) return;
  std::vector<Row> rows(options.size());
  std::ranges::transform(options, rows.begin(), [](const Option& option) {
    return Row{"  --" + option.name + (option.value.empty() ? "" : "=") + option.value,
               option.help};
  });
  print("\n" + heading + ":\n");
  print_table(rows);
}

// Prints the help. The completion script kvctl.bash parses it for command and option names.
void print_help(const std::vector<Command>& commands, const Command* chosen) {
  std::vector<Row> rows;
  for (const Command& command : commands) {
    if (chosen != nullptr && !command.name.starts_with(chosen->name)) continue;
    rows.push_back({"  kvctl " + usage_of(command), command.help});
  }
  print(chosen != nullptr ? "Usage:\n" : "kvctl uses and administers a kvserver cluster.\n\n");
  print_table(rows);
  if (chosen != nullptr) print_options("Options", chosen->options);
  print_options("Options of all commands", common_options());
  print(
      "\nSee kvctl COMMAND --help, and /usr/share/doc/kvserver/server/kvctl.md for the exit "
      "codes.\n");
}

// Takes the command's name, of one or two words, out of the arguments.
const Command* take_command(const std::vector<Command>& commands, std::vector<std::string>& words) {
  if (words.empty()) return nullptr;
  for (const int length : {2, 1}) {
    if (std::ssize(words) < length) continue;
    const std::string name = length == 2 ? words[0] + " " + words[1] : words[0];
    const auto found = std::ranges::find(commands, name, &Command::name);
    if (found == commands.end()) continue;
    words.erase(words.begin(), words.begin() + length);
    return &*found;
  }
  // Print only the text before the first space. If the user quoted the whole command line,
  // `words[0]` may contain a secret value.
  const std::size_t blank = words[0].find(' ');
  const std::string shown = words[0].substr(0, blank) + (blank == std::string::npos ? "" : " ...");
  throw Failure(Exit::usage, "there is no command \"" + shown + "\"; see kvctl --help");
}

bool has_right_words(const Command& command, const Arguments& arguments) {
  // Without the hyphens, kvctl would take some of a program's options for its own.
  if (command.words.ends_with("-- COMMAND...")) {
    return arguments.words.size() > 1 &&
           arguments.words.size() == arguments.words_after_hyphens + 1;
  }
  const auto most = command.words.empty() ? 0 : std::ranges::count(command.words, ' ') + 1;
  const auto least = most - std::ranges::count(command.words, '[');
  return std::ssize(arguments.words) >= least && std::ssize(arguments.words) <= most;
}

void check_arguments(const Command& command, const Arguments& arguments) {
  if (!has_right_words(command, arguments)) {
    throw Failure(Exit::usage,
                  "usage: kvctl " + usage_of(command) + "; see kvctl " + command.name + " --help");
  }
  for (const auto& given : arguments.options) {
    if (std::ranges::count(command.options, given.first, &Option::name) == 0 &&
        std::ranges::count(common_options(), given.first, &Option::name) == 0) {
      throw Failure(Exit::usage, command.name + " has no option --" + given.first);
    }
  }
}

Exit run(std::vector<std::string> line) {
  const std::vector<Command> commands = all_commands();
  std::map<std::string, Option> by_name;
  for (const Command& command : commands) {
    for (const Option& option : command.options) by_name[option.name] = option;
  }
  std::vector<Option> known = common_options();
  for (const auto& each : by_name) known.push_back(each.second);

  if (!line.empty() && line[0] == "help") line[0] = "--help";
  if (!line.empty() && line[0] == "version") line[0] = "--version";
  Arguments arguments = parse_arguments(line, known);
  const Command* const command = take_command(commands, arguments.words);
  if (arguments.has("version")) {
    print("kvctl " KVSERVER_VERSION "\n");
    return Exit::success;
  }
  if (arguments.has("help") || command == nullptr) {
    print_help(commands, command);
    return arguments.has("help") ? Exit::success : Exit::usage;
  }
  check_arguments(*command, arguments);
  Cache cache = open_cache(arguments);
  return command->run(cache, arguments);
}

Exit exit_for(const Cache::Error& error) {
  if (error.applied != Cache::Applied::no) return Exit::unknown_outcome;
  switch (error.status) {
    case 0:
    case 200:  // The connection broke within the response.
    case 500:
    case 502:
    case 503:
    case 504:
      return Exit::unavailable;
    case 400:
      return Exit::usage;
    case 401:
    case 403:
      return Exit::denied;
    case 404:
      return error.detail.starts_with(kv::input::no_such_route) ? Exit::refused : Exit::absent;
    case 412:
      return Exit::condition_failed;
    default:
      return Exit::refused;
  }
}

int fail(Exit exit, const std::string& message) {
  print_note("kvctl: " + message);
  return static_cast<int>(exit);
}

}  // namespace
}  // namespace kvctl

int main(int count, char** words) {
  using kvctl::Exit;
  kvctl::handle_termination(kvctl::end_by_signal);
  try {
    return static_cast<int>(kvctl::run({words + 1, words + count}));
  } catch (const kvctl::Failure& failure) {
    return kvctl::fail(failure.exit, failure.what());
  } catch (const Cache::Error& error) {
    const std::string hint = error.status == 401 ? "; see KV_TOKEN and --token-file" : "";
    return kvctl::fail(kvctl::exit_for(error), error.what() + hint);
  } catch (const std::invalid_argument& error) {
    return kvctl::fail(Exit::usage, error.what());
  } catch (const std::exception& error) {
    return kvctl::fail(Exit::refused, std::string("unexpected answer: ") + error.what());
  }
}
