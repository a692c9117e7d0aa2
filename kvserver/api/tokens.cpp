#include "kvserver/api/tokens.hpp"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <boost/beast/core/string.hpp>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "kvserver/http/problem.hpp"

namespace kv {
namespace {

constexpr std::array<std::string_view, 4> right_names{"none", "read", "write", "admin"};

std::string_view to_string(Right right) { return right_names[static_cast<std::size_t>(right)]; }

raft::Error unusable(const std::string& file, const std::string& why) {
  return {raft::Errc::invalid_argument, "cannot use the token file " + file + ": " + why};
}

std::array<unsigned char, 32> digest_of(std::string_view token) {
  std::array<unsigned char, 32> digest;
  ::SHA256(reinterpret_cast<const unsigned char*>(token.data()), token.size(), digest.data());
  return digest;
}

raft::Result<std::string> read_secret(const std::string& file) {
  using std::filesystem::perms;
  std::error_code error;
  const auto status = std::filesystem::status(file, error);
  if (error) return unusable(file, error.message());
  if ((status.permissions() & (perms::group_all | perms::others_all)) != perms::none) {
    return unusable(file, "others than its owner may use it; take that away: chmod 600 " + file);
  }
  std::ifstream stream(file);
  std::string text(std::istreambuf_iterator<char>(stream), {});
  if (text.empty()) return unusable(file, "there is nothing in it, or it cannot be read");
  return text;
}

using Line = std::pair<Right, std::string>;

raft::Result<std::vector<Line>> parse(const std::string& file, const std::string& text) {
  std::vector<Line> tokens;
  std::istringstream lines(text);
  std::size_t number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    std::istringstream words(line);
    std::string right, token, more;
    if (!(words >> right) || right.front() == '#') continue;
    const auto* const found = std::find(right_names.begin() + 1, right_names.end(), right);
    if (found == right_names.end() || !(words >> token) || words >> more) {
      return unusable(file, "line " + std::to_string(number) +
                                " is not RIGHT TOKEN, where RIGHT is read, write or admin");
    }
    tokens.emplace_back(static_cast<Right>(found - right_names.begin()), token);
  }
  if (tokens.empty()) return unusable(file, "there is no token in it");
  return tokens;
}

}  // namespace

raft::Result<std::string> read_token(const std::string& file, Right needed) {
  const auto text = read_secret(file);
  if (!text) return text;
  std::string word = boost::trim_copy(*text);
  if (!word.empty() && word.find_first_of("# \t\n") == word.npos) return word;
  const auto tokens = parse(file, *text);
  if (!tokens) return tokens.error();
  const auto found = std::find_if(tokens->rbegin(), tokens->rend(),
                                  [needed](const Line& line) { return line.first >= needed; });
  if (found != tokens->rend()) return found->second;
  return unusable(file, "no token in it has the right " + std::string(to_string(needed)));
}

raft::Result<std::shared_ptr<const Tokens>> Tokens::read(const std::string& file) {
  const auto text = read_secret(file);
  if (!text) return text.error();
  const auto lines = parse(file, *text);
  if (!lines) return lines.error();
  const auto tokens = std::make_shared<Tokens>();
  for (const auto& [right, token] : *lines) tokens->known_.emplace_back(digest_of(token), right);
  return std::shared_ptr<const Tokens>(tokens);
}

void Tokens::demand(Right needed, std::string_view authorization) const {
  if (needed == Right::none) return;
  const Right right = right_of(authorization);
  if (right >= needed) return;
  const std::string text =
      "a token with the right " + std::string(to_string(needed)) + " is needed";
  if (right == Right::none) {
    throw Problem{ProblemCode::unauthorized,
                  text + ": send Authorization: Bearer TOKEN with one that this node knows"};
  }
  throw Problem{ProblemCode::forbidden,
                text + ", and this one has " + std::string(to_string(right))};
}

// Takes as long for every token that is wrong.
Right Tokens::right_of(std::string_view authorization) const {
  constexpr std::string_view scheme = "Bearer ";
  if (!boost::beast::iequals(authorization.substr(0, scheme.size()), scheme)) return Right::none;
  const Digest digest = digest_of(authorization.substr(scheme.size()));
  Right right = Right::none;
  for (const auto& [known, allows] : known_) {
    if (::CRYPTO_memcmp(known.data(), digest.data(), digest.size()) == 0) {
      right = std::max(right, allows);
    }
  }
  return right;
}

}  // namespace kv
