#include "tests/kvserver/system/browser.hpp"

#include <unistd.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "tests/kvserver/system/ports.hpp"

namespace system_test {

namespace json = boost::json;

namespace {

Command driver(const TemporaryFolder& folder, const std::string& address) {
  Command command;
  command.words = {"chromedriver", "--port=" + address.substr(address.find(':') + 1)};
  command.environment = {"TMPDIR=" + folder.path().native()};  // For the browser's profile.
  command.folder = folder.path();
  command.log = folder.path() / "chromedriver.log";
  return command;
}

// Nothing but the page itself is to be asked for on the network.
json::value capabilities() {
  json::array arguments{"headless",     "disable-gpu",
                        "no-first-run", "disable-background-networking",
                        "disable-sync", "disable-component-update",
                        "disable-quic", "window-size=1280,1000"};
  if (geteuid() == 0) arguments.push_back("no-sandbox");  // Root's Chromium has none.
  const json::object options{{"goog:chromeOptions", {{"args", std::move(arguments)}}}};
  return {{"capabilities", {{"alwaysMatch", options}}}};
}

}  // namespace

Browser::Browser()
    : address_(free_address()),
      driver_(driver(folder_, address_)),
      client_(address_, std::chrono::seconds(30)) {
  wait_for("chromedriver answers", [&] {
    if (!driver_.is_running()) FAIL("chromedriver does not start; tests/run --long installs it");
    return client_.get("/status").status == 200;
  });
  session_ = ask("", capabilities()).at("sessionId").as_string().c_str();
}

Browser::~Browser() {
  if (!session_.empty()) client_.erase("/session/" + session_);
}

HttpReply Browser::send(const std::string& command, const json::value& body) {
  const std::string target = "/session" + (session_.empty() ? "" : "/" + session_) + command;
  return client_.post(target, json::serialize(body));
}

json::value Browser::ask(const std::string& command, const json::value& body) {
  const HttpReply reply = send(command, body);
  if (reply.status != 200) FAIL(command << ": " << reply.error << reply.body.substr(0, 500));
  return reply.json().at("value");
}

// Until the element is there, and nothing covers it.
void Browser::act(const std::string& selector, const std::string& action, const json::value& body) {
  wait_for(selector + " takes " + action, [&] {
    const HttpReply found = send("/element", {{"using", "css selector"}, {"value", selector}});
    if (found.status != 200) return false;
    const json::value element = found.json().at("value").as_object().begin()->value();
    return send("/element/" + std::string(element.as_string()) + action, body).status == 200;
  });
}

void Browser::open(const std::string& url) { ask("/url", {{"url", url}}); }

json::value Browser::run(const std::string& script, const std::string& argument) {
  return ask("/execute/sync", {{"script", script}, {"args", json::array{argument}}});
}

std::string Browser::text(const std::string& selector) {
  const json::value text =
      run("const found = document.querySelector(arguments[0]);"
          "return found?.checkVisibility() ? found.value ?? found.innerText : ''",
          selector);
  return text.as_string().c_str();
}

void Browser::click(const std::string& selector) {
  act(selector + ":not(:disabled, [aria-disabled])", "/click", json::object());
}

void Browser::type(const std::string& selector, const std::string& text) {
  act(selector, "/value", {{"text", "\ue009a\ue000" + text}});  // Ctrl-A selects the old text.
}

void Browser::wait_text(const std::string& selector, const std::string& part) {
  wait_for(selector + " says " + part, [&] { return text(selector).find(part) != part.npos; });
}

}  // namespace system_test
