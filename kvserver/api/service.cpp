#include "kvserver/api/service.hpp"

#include <boost/algorithm/hex.hpp>
#include <iterator>
#include <optional>
#include <utility>

#include "kvserver/api/browser_policy.hpp"
#include "kvserver/api/refusals.hpp"

namespace kv {
namespace {

// To the same target at the leader, with the scheme of this request: all nodes have the same.
Response redirect_to(const std::string& leader, const Call& call) {
  // The parser let no control bytes through; what is not ASCII has no place in a header either.
  std::string location = (call.request.is_encrypted ? "https://" : "http://") + leader;
  const auto& [path, query] = call.target;
  for (const char c : Bytes(path) + (query.empty() ? "" : "?") + Bytes(query)) {
    if (c > 0x20 && c < 0x7f) {
      location.push_back(c);
    } else {
      location.push_back('%');
      boost::algorithm::hex(&c, &c + 1, std::back_inserter(location));
    }
  }
  Response response;
  response.status = 307;
  response.add("Location", location);
  return response;
}

class ServiceDialog final : public Dialog {
 public:
  ServiceDialog(Service& service, Client& client) : service_(service), client_(client) {}

  Answer serve(Request& request) override {
    return service_.serve(call_.emplace(request, client_, service_.limits()));
  }

  std::optional<Problem> explain(const std::exception& error) const override {
    const auto* const refusal = dynamic_cast<const Refusal*>(&error);
    if (refusal == nullptr) return std::nullopt;
    return problem_from(*refusal, service_.cache().backend());
  }

  Receipt receipt() const override {
    const Access& access = call_->access;
    RaftFields position = service_.position();
    if (access.as_of) position.index = *access.as_of;
    if (access.entry) position.term = access.entry->term;
    if (access.entry) position.index = access.entry->index;
    return {call_->group, call_->style, access.entry.has_value(), position};
  }

 private:
  Service& service_;
  Client& client_;
  std::optional<Call> call_;
};

}  // namespace

Answer Service::serve(Call& call) {
  const Route& route = call.find_route();
  check_page(call.request, route.right, host_names_);
  call.permit = authorize(route.right, call.request.headers.authorization.value_or(""));
  // Every node may give a stale answer, so there is no better one to redirect to.
  const bool may_redirect = call.redirects(route) && call.level() != raft::ReadLevel::stale;
  return may_redirect ? serve_or_redirect(call, route) : route.handle(*this, call);
}

// The client does not want to be forwarded: what is for the leader, it asks the leader itself.
Answer Service::serve_or_redirect(Call& call, const Route& route) {
  const Backend& backend = cache_.backend();
  if (!backend.position().leader) co_await cache_.members(call.reading());  // Waits for a leader.
  const Position position = backend.position();
  if (position.leader && position.leader == position.self) {
    co_return co_await route.handle(*this, call);
  }
  const std::string leader = position.leader ? backend.client_address(position.leader) : "";
  if (leader.empty()) throw Refusal({raft::Errc::no_leader}, Attempt{});
  co_return redirect_to(leader, call);
}

boost::asio::awaitable<Replies> Service::write(Call& call, const Command& command) {
  auto written = cache_.write(call.writing(), command, call.expected);
  std::string().swap(call.request.body);  // It may be large, and the cache has a copy now.
  return written;
}

void Service::set_tokens(std::shared_ptr<const Tokens> tokens) {
  tokens_ = std::move(tokens);
  cache_.watchers().notify();
}

void Service::set_certified_names(const std::vector<std::string>& names) {
  host_names_ = limits_.host_names;
  host_names_.insert(host_names_.end(), names.begin(), names.end());
}

std::unique_ptr<Dialog> Service::connect(Client& client) {
  return std::make_unique<ServiceDialog>(*this, client);
}

bool Service::is_health_check(std::string_view target) const {
  const std::string_view path = target.substr(0, target.find('?'));
  return path == "/livez" || path == "/readyz";
}

RaftFields Service::position() const {
  const Position position = cache_.backend().position();
  return {position.self, position.leader, position.term, position.applied};
}

}  // namespace kv
