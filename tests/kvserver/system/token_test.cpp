// A cluster whose clients need tokens. Catches nodes that cannot join each other, and a token that
// still works after it was taken back.
#include <sys/stat.h>

#include <fstream>

#include "tests/kvserver/system/cluster.hpp"

namespace system_test::token_cases {
namespace {

void write_secret(const std::string& path, const std::string& text) {
  std::ofstream(path) << text;
  REQUIRE(::chmod(path.c_str(), 0600) == 0);
}

}  // namespace

TEST_CASE("tokens let clients and nodes in until they are taken back", "[S04][system][token]") {
  const TemporaryFolder folder;
  const std::string tokens = folder.path() / "tokens";
  const std::string own = folder.path() / "own";
  write_secret(tokens, "admin first\n");
  write_secret(own, "first\n");
  Cluster cluster("memory", {"--token-file=" + tokens, "--join-token-file=" + own});
  cluster.found(2);  // With the token, as all that the cluster's clients do.
  cluster.wait_logged(2, "starts: TLS is off, tokens are on");
  HttpClient stranger(cluster.http(2));
  CHECK(stranger.get("/v1/kv/a").status == 401);
  CHECK(stranger.get("/readyz").status == 200);
  CHECK(cluster.client(2).put("/v1/kv/a", "1").status == 201);

  write_secret(tokens, "admin first\nadmin second\nwrite  prefix=ci/\n");
  cluster.hang_up(2);
  cluster.wait_logged(2, "the former files stay in use");
  HttpClient first(cluster.http(2), std::chrono::seconds(10), "", "first");
  CHECK(first.get("/v1/kv/a").body == "1");
  write_secret(tokens, "admin second\nread $TOKEN\n");
  cluster.hang_up(2);
  wait_for("the old token is refused",
           [&] { return has_status(first.get("/v1/kv/a"), {401}, {200}); });
  CHECK(cluster.client(2).get("/v1/kv/a").body == "1");
  cluster.wait_logged(2, "files of TLS and tokens reloaded");
  CHECK_THAT(cluster.log(2), Catch::Contains("line 3 lacks its token") &&
                                 Catch::Contains("begins as a comment or a variable"));
  CHECK(cluster.log(2).find("second") == std::string::npos);
}

}  // namespace system_test::token_cases
