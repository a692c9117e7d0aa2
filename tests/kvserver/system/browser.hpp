// A headless Chromium that a test uses as a person does: it looks, clicks and types.
#pragma once

#include <boost/json/value.hpp>
#include <string>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test {

/// Elements are named by CSS selectors; the first that fits is meant. Waits for what is to be
/// clicked on or typed into.
class Browser {
 public:
  /// Needs chromedriver, which speaks WebDriver (W3C).
  Browser();
  ~Browser();

  void open(const std::string& url);
  /// Of the page, or of the field, as it can be read now; empty: there is none to be seen.
  std::string text(const std::string& selector);
  void click(const std::string& selector);
  /// In place of what was there.
  void type(const std::string& selector, const std::string& text);
  /// What the body of a function returns for `argument`.
  boost::json::value run(const std::string& script, const std::string& argument = {});

  void wait_text(const std::string& selector, const std::string& part);

 private:
  HttpReply send(const std::string& command, const boost::json::value& body);
  boost::json::value ask(const std::string& command, const boost::json::value& body);
  void act(const std::string& selector, const std::string& action, const boost::json::value& body);

  TemporaryFolder folder_;
  const std::string address_;
  Process driver_;
  HttpClient client_;
  std::string session_;
};

}  // namespace system_test
