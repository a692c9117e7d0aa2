#include "control/advice.hpp"

#include "util/printable.hpp"

namespace raft::control {

std::string shell_word(std::string_view text) {
  constexpr std::string_view plain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%";
  if (!text.empty() && text.find_first_not_of(plain) == text.npos) return std::string(text);
  // Only $'...' can write a control byte, but not every shell knows that form.
  const bool needs_escapes = util::printable(text, text.npos) != text;
  std::string word;
  for (const char byte : text) {
    if (needs_escapes && (byte == '\\' || byte == '\'')) word += '\\';
    word += byte == '\'' && !needs_escapes ? std::string("'\\''") : std::string(1, byte);
  }
  return (needs_escapes ? "$'" : "'") + util::printable(word, text.npos) + "'";
}

std::string join_command(const std::string& id, ClusterId cluster, GroupId group,
                         const Membership& members) {
  std::string through;
  for (const Member& member : members.members) {
    if (to_string(member.id) != id) through += (through.empty() ? "" : ",") + member.address;
  }
  return std::string("raftctl join ") + other_directory + " --id=" + id +
         " --cluster=" + (cluster ? to_string(cluster) : "CLUSTER") +
         " --through=" + (through.empty() ? "ADDRESS" : shell_word(through)) +
         (group == GroupId{} ? "" : " --group=" + to_string(group));
}

}  // namespace raft::control
