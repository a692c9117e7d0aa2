// The dashboard: one page that uses nothing but the routes that all clients have.
#include <openssl/evp.h>

#include <array>

#include "kvserver/api/handlers.hpp"
#include "kvserver/api/ui/dashboard_page.hpp"

namespace kv {
namespace {

// The browser runs and applies what has this hash, and nothing that a key could smuggle in.
std::string policy_hash(std::string_view text) {
  std::array<unsigned char, 32> hash{};
  std::array<char, 45> base64{};  // With the null behind it.
  EVP_Digest(text.data(), text.size(), hash.data(), nullptr, EVP_sha256(), nullptr);
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(base64.data()), hash.data(), hash.size());
  return std::string("'sha256-") + base64.data() + "'";
}

struct Dashboard {
  std::string html;
  std::string policy;
};

// One response has everything, so that a load balancer cannot mix the files of two releases.
Dashboard assemble_dashboard() {
  std::string script;
  for (const char* part : dashboard_scripts) script += part;
  std::string html = dashboard_markup;
  html.insert(html.find("</script>"), script);
  html.insert(html.find("</style>"), dashboard_style);
  // Of other nodes the page may only learn whether they live, to go there when this node dies.
  return {html, "default-src 'none'; script-src " + policy_hash(script) + "; style-src " +
                    policy_hash(dashboard_style) +
                    "; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
                    "; require-trusted-types-for 'script'; trusted-types 'none'"
                    "; connect-src 'self' *:*/livez"};
}

}  // namespace

Answer show_dashboard(Service&, Call&) {
  static const Dashboard dashboard = assemble_dashboard();
  Response page = text_response(200, dashboard.html);
  page.content_type = "text/html; charset=utf-8";
  page.add("Content-Security-Policy", dashboard.policy);
  co_return page;
}

}  // namespace kv
