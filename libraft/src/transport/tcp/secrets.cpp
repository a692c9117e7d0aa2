// Keeps a key or token out of a message when the user has put it in the wrong place.
#include <libraft/settings.hpp>

#include <algorithm>
#include <filesystem>
#include <locale>
#include <system_error>

namespace raft {
namespace {

using Letters = std::ctype_base;

constexpr std::size_t secret_bytes_min = 16;
constexpr std::string_view pem_begin = "-----BEGIN";

bool is_of(Letters::mask kind, char byte) {
  return std::use_facet<std::ctype<char>>(std::locale::classic()).is(kind, byte);
}

std::size_t longest_run(std::string_view word, Letters::mask kind) {
  std::size_t longest = 0;
  std::size_t run = 0;
  for (const char byte : word) {
    run = is_of(kind, byte) ? run + 1 : 0;
    longest = std::max(longest, run);
  }
  return longest;
}

// Counts the changes between digits and letters, and from small letters to capitals.
int changes_in(std::string_view word) {
  int changes = 0;
  for (std::size_t at = 1; at < word.size(); ++at) {
    const auto is_pair = [&](Letters::mask first, Letters::mask second) {
      return is_of(first, word[at - 1]) && is_of(second, word[at]);
    };
    if (is_pair(Letters::alpha, Letters::digit) || is_pair(Letters::digit, Letters::alpha) ||
        is_pair(Letters::lower, Letters::upper)) {
      ++changes;
    }
  }
  return changes;
}

// Recognises hexadecimal digits, UUIDs and base64. A name such as k8s-Prod1-lb01 has many changes
// too, but no long run.
bool looks_random(std::string_view word) {
  if (word.size() < secret_bytes_min || changes_in(word) == 0) return false;
  std::string joined(word);
  std::erase(joined, '-');
  if (longest_run(word, Letters::xdigit) >= secret_bytes_min) return true;
  if (longest_run(joined, Letters::xdigit) >= 2 * secret_bytes_min) return true;
  const std::size_t run_min = longest_run(word, Letters::upper) != 0 ? 10 : secret_bytes_min;
  return changes_in(word) >= 5 && longest_run(word, Letters::alnum) >= run_min;
}

// Whether the word ends with an extension, a domain or a port, or begins with a file that exists.
// The root does not count, since base64 may begin with a slash.
bool is_path_or_host(std::string_view word) {
  // No alphabet of base64 has both.
  if (word.find('/') != word.npos && word.find_first_of("-_") != word.npos) return true;
  word = word.substr(0, word.find_last_not_of("./") + 1);
  const std::size_t mark = word.find_last_of(".:");
  if (mark != word.npos && word.size() - mark <= 10) return true;
  std::error_code ignored;
  return std::filesystem::exists(word.substr(0, word.find('/', word.find_first_not_of('/'))),
                                 ignored);
}

// Replaces each part between the separators by what `shown` returns for it.
std::string with_parts(std::string_view text, std::string_view separators,
                       std::string (*shown)(std::string_view)) {
  std::string result;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = std::min(text.find_first_of(separators, at), text.size());
    result.append(shown(text.substr(at, end - at))).append(text.substr(end, 1));
    at = end + 1;
  }
  return result;
}

std::string unless_random(std::string_view word) {
  return looks_random(word) && !is_path_or_host(word) ? hidden_secret() : std::string(word);
}

std::string shown_parts(std::string_view text) {
  return with_parts(text, "@=,;'\"", unless_random);
}

std::string shown_value(std::string_view value) {
  const std::size_t scheme = value.find("://");
  const bool is_url = scheme != value.npos;
  std::string shown = is_url ? shown_parts(value.substr(0, scheme)) + "://" : "";
  if (is_url) value.remove_prefix(scheme + 3);
  // A path may have an @ too, as the instances of a systemd unit do.
  const std::size_t user_end = value.rfind('@');
  const bool has_host = is_url || value.find(':') < std::min(user_end, value.find('/'));
  if (!has_host) return shown_parts(value);
  if (user_end != value.npos) {
    shown += hidden_secret();
    value.remove_prefix(user_end);
  }
  const std::size_t query = value.find_first_of(is_url ? "?#" : "?");
  shown += with_parts(value.substr(0, query), "/", shown_parts);
  return query == value.npos ? shown : shown + value[query] + hidden_secret();
}

// Keeps the quotes and the punctuation that a message has around a value.
std::string shown_word(std::string_view word) {
  constexpr std::string_view marks = "'\"(),:;";
  const std::size_t begin = word.find_first_not_of(marks);
  if (begin == word.npos) return std::string(word);
  const std::size_t end = word.find_last_not_of(marks) + 1;
  return std::string(word).replace(begin, end - begin,
                                   shown_value(word.substr(begin, end - begin)));
}

}  // namespace

std::string hidden_secret(std::string_view setting) {
  const std::string advice = setting.empty() ? "" : "; check " + std::string(setting);
  return "(not shown, since it may be a secret" + advice + ")";
}

std::string without_secrets(std::string_view text) {
  const auto shown = [](std::string_view part) { return with_parts(part, " \t\r\n", shown_word); };
  if (text.find(pem_begin) == text.npos) return shown(text);
  // The PEM text may be cut short, and then only a message's quote shows where it ends.
  const std::size_t last = text.rfind(pem_begin);
  const bool is_whole = text.find("-----END", last) != text.npos;
  const std::size_t end = is_whole ? text.rfind("-----") + 5 : text.find('\'', last);
  return shown(text.substr(0, text.find(pem_begin))) + hidden_secret() +
         shown(text.substr(std::min(end, text.size())));
}

}  // namespace raft
