#include "kvserver/api/service.hpp"

#include <algorithm>
#include <boost/algorithm/hex.hpp>
#include <iterator>
#include <optional>
#include <stdexcept>
#include <utility>
#include <vector>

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

// No handler of a read or of a public route looks at the body.
bool uses_body(Right needed) { return needed >= Right::write; }

class ServiceDialog final : public Dialog {
 public:
  ServiceDialog(Service& service, Client& client) : service_(service), client_(client) {
    order_.let_next_begin = [&client] { client.let_next_write_begin(); };
  }

  Answer serve(std::size_t place, Request& request) override {
    if (place == calls_.size()) calls_.push_back(std::make_unique<std::optional<Call>>());
    Call& call = calls_[place]->emplace(request, client_, service_.limits());
    call.access.order = &order_;
    // The whole run had arrived before its first barrier began. A request of another run may have
    // arrived later, and a write in between may not have reached this node's store yet.
    if (place != 0) {
      const Access& last = call_at(place - 1).access;
      if (last.level != raft::ReadLevel::stale) call.access.fresh_at = last.as_of;
    }
    return service_.serve(call);
  }

  void answered(std::size_t place, unsigned status) override {
    service_.record(call_at(place), status);
  }

  void end_run() override { calls_.resize(std::min<std::size_t>(calls_.size(), 1)); }

  std::optional<Problem> explain(const std::exception& error) const override {
    const auto* const refusal = dynamic_cast<const Refusal*>(&error);
    if (refusal == nullptr) return std::nullopt;
    return problem_from(*refusal, service_.cache().backend());
  }

  Receipt receipt(std::size_t place) const override {
    const Call& call = call_at(place);
    const Access& access = call.access;
    RaftFields position = service_.position();
    if (access.as_of) position.index = *access.as_of;
    if (access.entry) position.term = access.entry->term;
    if (access.entry) position.index = access.entry->index;
    return {call.group, call.style, position};
  }

 private:
  const Call& call_at(std::size_t place) const { return calls_[place]->value(); }

  Service& service_;
  Client& client_;
  WriteOrder order_;
  std::vector<std::unique_ptr<std::optional<Call>>> calls_;  // The first is kept for the next run.
};

}  // namespace

Answer Service::serve(Call& call) {
  const Route& route = call.find_route();
  call.matched = &route;
  // A late write must not take effect. A late read is harmless, so it does not pay for a client
  // that reads slowly, or for a stall of the process. A backup is a read too.
  call.access.begun = call.request.arrived;
  const bool is_get = call.request.method == Method::get || call.request.method == Method::head;
  if (route.right == Right::read || (is_get && route.right != Right::write))
    call.access.begun = std::max(call.access.begun, call.client.resumed_at());
  check_page(call.request, route.right, host_names_);
  call.permit = authorize(route.right, call.request.headers.authorization.value_or(""));
  // The token was not valid yet when screen() saw it.
  if (call.request.dropped_bytes != 0 && uses_body(route.right)) {
    throw Problem{ProblemCode::overloaded,
                  "the tokens were reloaded while this request arrived; send it again"};
  }
  // Every node may give a stale answer, so there is no better one to redirect to.
  const bool may_redirect = call.redirects(route) && call.level() != raft::ReadLevel::stale;
  return may_redirect ? serve_or_redirect(call, route) : handle(call, route);
}

Answer Service::handle(Call& call, const Route& route) {
  if (const auto* const bounded = std::get_if<Bounded>(&route.cost))
    return bounded->handle(*this, call);
  return std::get<Unbounded>(route.cost).handle(*this, call, Job(cache_.scheduler(), call.access));
}

// The client does not want to be forwarded: what is for the leader, it asks the leader itself.
Answer Service::serve_or_redirect(Call& call, const Route& route) {
  const Backend& backend = cache_.backend();
  if (!backend.position().leader) co_await cache_.members(call.reading());  // Waits for a leader.
  const Position position = backend.position();
  if (position.leader && position.leader == position.self) {
    co_return co_await handle(call, route);
  }
  const std::string leader = position.leader ? backend.client_address(position.leader) : "";
  if (leader.empty()) throw Refusal({raft::Errc::no_leader}, Attempt{});
  co_return redirect_to(leader, call);
}

boost::asio::awaitable<Replies> Service::write(Call& call, const Operation& operation) {
  if (reads_value(operation)) throw std::logic_error("a write that reads a value needs a job");
  return write_now(call, {operation});
}

boost::asio::awaitable<Replies> Service::write(Call& call, Job& job, const Command& command) {
  co_await cache_.reserve_replies(call.reading(), job, command);
  co_return co_await write_now(call, command);
}

boost::asio::awaitable<Replies> Service::write_now(Call& call, const Command& command) {
  auto written = cache_.write(call.writing(command), command, call.expected);
  std::string().swap(call.request.body);  // It may be large, and the cache has a copy now.
  return written;
}

bool Service::may_write(const Call& call, BytesView key) const try {
  return authorize(Right::write, call.request.headers.authorization.value_or("")).covers(key);
} catch (const Problem&) {
  return false;
}

void Service::set_tokens(std::shared_ptr<const Tokens> tokens) {
  {
    const std::lock_guard lock(tokens_mutex_);
    tokens_.swap(tokens);
  }
  cache_.watchers().notify();
}

std::shared_ptr<const Tokens> Service::share_tokens() const {
  const std::lock_guard lock(tokens_mutex_);
  return tokens_;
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

Pipelining Service::pipelining_of(const Request& request) const {
  const auto target = split_target(request.target);
  const Route* const route = target ? match_route(request.method, target->path) : nullptr;
  if (route == nullptr) return Pipelining::in_order;
  if (route->right == Right::write) return Pipelining::write;
  if (route->group == RouteClass::watch) return Pipelining::waits;
  if (target->query.empty()) return Pipelining::in_order;
  const auto query = Query::parse(target->query);
  return query && query->find("index") != nullptr ? Pipelining::waits : Pipelining::in_order;
}

Screening Service::screen(const Request& request) const {
  const auto tokens = share_tokens();
  if (!tokens) return {};
  const auto target = split_target(request.target);
  const Route* const route = target ? match_route(request.method, target->path) : nullptr;
  const Right needed = route != nullptr ? route->right : Right::none;
  const std::string_view authorization = request.headers.authorization.value_or("");
  const Right held = tokens->right_of(authorization);
  return {.is_authorized = held != Right::none && (!authorization.empty() || needed == Right::read),
          .needs_body = uses_body(needed) && held >= needed};
}

void Service::schedule(std::function<void()> step) {
  cache_.scheduler().post(Scheduler::Queue::watchers, std::move(step));
}

RaftFields Service::position() const {
  const Position position = cache_.backend().position();
  return {position.self, position.leader, position.term, position.applied};
}

}  // namespace kv
