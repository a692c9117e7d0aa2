#include <malloc.h>
#include <sys/resource.h>

#include <csignal>
#include <fstream>
#include <map>
#include <sstream>

#include <libraft/file_snapshot.hpp>
#include "tests/libraft/durable/scratch.hpp"

namespace raft::file_snapshot_cases {
namespace {

namespace fs = std::filesystem;
using namespace std::string_literals;
using test::Scratch;

/// By relative path; the names of folders end in a slash.
using Tree = std::map<std::string, Bytes>;

void plant(const std::string& root, const Tree& tree) {
  fs::create_directories(root);
  for (const auto& [name, content] : tree) {
    const fs::path path = fs::path(root) / name;
    fs::create_directories(path.parent_path());
    if (!name.ends_with('/')) std::ofstream(path) << content;
  }
}

Tree tree_at(const std::string& root) {
  Tree tree;
  for (const auto& entry : fs::recursive_directory_iterator(root)) {
    std::ostringstream content;
    if (!entry.is_directory()) content << std::ifstream(entry.path()).rdbuf();
    tree[entry.path().lexically_relative(root).string() + (entry.is_directory() ? "/" : "")] =
        content.str();
  }
  return tree;
}

/// Passes on at most so many bytes at a time, and notes the most memory that was in use.
class Narrow final : public SnapshotReader {
 public:
  Narrow(std::unique_ptr<SnapshotReader> inner, std::size_t most)
      : inner_(std::move(inner)), most_(most) {}
  Result<Bytes> read(std::size_t max) override {
    Result<Bytes> slice = inner_->read(std::min(max, most_));
    if (slice && slice->size() > std::min(max, most_)) FAIL("more bytes than were asked for");
    peak_ = std::max(peak_, in_use());
    return slice;
  }
  std::size_t growth() const { return peak_ - before_; }

 private:
  static std::size_t in_use() { return ::mallinfo2().uordblks + ::mallinfo2().hblkhd; }

  std::unique_ptr<SnapshotReader> inner_;
  std::size_t most_;
  std::size_t before_ = in_use();
  std::size_t peak_ = before_;
};

Bytes item(char kind, const std::string& name, const Bytes& content = {}) {
  return kind + (static_cast<char>(name.size()) + Bytes(3, '\0')) +
         (static_cast<char>(content.size()) + Bytes(7, '\0')) + name + content;
}

/// Format 1 of the folder with "d/" and "d/f".
Bytes golden_folder() {
  return "RAFTFLDR\1\0\0\0"
         "\1\1\0\0\0\0\0\0\0\0\0\0\0d"
         "\2\3\0\0\0\2\0\0\0\0\0\0\0d/fhi"
         "\0\0\0\0\0\0\0\0\0\0\0\0\0"s;
}

}  // namespace

TEST_CASE("a folder replaces another one, in slices of any size", "[files]") {
  const Scratch scratch;
  const Tree tree = GENERATE(Tree{}, Tree{{"a", "one"},
                                          {"a b\n", ""},
                                          {"d/", ""},
                                          {"d-e", "x"},
                                          {"d/e/", ""},
                                          {"d/f", Bytes(70'000, '\xff')}});
  plant(scratch / "from", tree);
  plant(scratch / "at", {{"to/old", "gone"}, {"to.part/left", "by a crash"}});
  const std::string slash = GENERATE("", "/");
  Narrow snapshot(snapshot_of_folder(scratch / "from" + slash, AfterReading::keep),
                  GENERATE(1U, 7U, 1U << 30));
  restore_folder(snapshot, scratch / "at/to" + slash).value();
  CHECK(tree_at(scratch / "at/to") == tree);
  CHECK_FALSE(fs::exists(scratch / "at/to.part"));
  CHECK(fs::status(scratch / "at/to").permissions() == fs::perms::owner_all);
}

TEST_CASE("a file is its bytes, also after its name is gone", "[files]") {
  const Scratch scratch;
  const Bytes content = GENERATE(Bytes(), Bytes("content"));
  plant(scratch / "", {{"from", content}, {"to", "the old content"}});
  const auto snapshot = snapshot_of_file(scratch / "from", AfterReading::keep);
  CHECK(read_all(*snapshot_of_file(scratch / "from", AfterReading::remove)).value() == content);
  restore_file(*snapshot, scratch / "to").value();
  CHECK(tree_at(scratch / "") == Tree{{"to", content}});
}

// Would catch a state that leaves its disk, or a restore that succeeds at another path.
TEST_CASE("a restore follows symbolic links and keeps them", "[files][links]") {
  const Scratch scratch;
  plant(scratch / "", {{"app/", ""}, {"disk/bin/", ""}, {"disk/file", "old"}, {"disk/d/x", "old"}});
  for (const std::string name : {"bin", "file", "d", "absent"}) {
    fs::create_symlink("../disk/" + name, scratch / "app/" + name);
  }
  fs::create_symlink(scratch / "app/file", scratch / "app/chain");
  const Tree links = tree_at(scratch / "app");
  SECTION("to a file") {
    const std::string path = scratch / GENERATE("app/file", "app/chain", "app/bin/../file");
    restore_file(*snapshot_of("new"), path).value();
    CHECK(tree_at(scratch / "disk").at("file") == "new");
  }
  SECTION("to a file that does not exist yet") {
    restore_file(*snapshot_of("new"), scratch / "app/absent").value();
    CHECK(tree_at(scratch / "disk")["absent"] == "new");
  }
  SECTION("to a folder") {
    const std::string path = scratch / GENERATE("app/d", "app/d/", "app/d/.", "app/bin/../d");
    restore_folder(*snapshot_of(golden_folder()), path).value();
    CHECK(tree_at(scratch / "disk/d") == Tree{{"d/", ""}, {"d/f", "hi"}});
    CHECK_FALSE(fs::exists(scratch / "disk/d.part"));
  }
  CHECK(tree_at(scratch / "app").size() == links.size());
  for (const auto& entry : fs::directory_iterator(scratch / "app")) CHECK(entry.is_symlink());
}

TEST_CASE("a path that leads nowhere is refused, and no link replaces a file", "[files][links]") {
  const Scratch scratch;
  plant(scratch / "", {{"file", "old"}});
  fs::create_symlink("loop", scratch / "loop");
  fs::create_symlink("file", scratch / "link");
  CHECK_FALSE(restore_file(*snapshot_of("new"), scratch / "loop"));
  CHECK_FALSE(restore_file(*snapshot_of("new"), scratch / "missing/../file"));
  CHECK(replace_path(scratch / "link", scratch / "file"));
  CHECK(read_all(*snapshot_of_file(scratch / "file", AfterReading::keep)).value() == "old");
}

TEST_CASE("the format of a folder stays as it is", "[files][golden]") {
  const Scratch scratch;
  restore_folder(*snapshot_of(golden_folder()), scratch / "f").value();
  CHECK(tree_at(scratch / "f") == Tree{{"d/", ""}, {"d/f", "hi"}});
  CHECK(read_all(*snapshot_of_folder(scratch / "f", AfterReading::remove)).value() ==
        golden_folder());
  CHECK_FALSE(fs::exists(scratch / "f"));
}

TEST_CASE("a large file passes through little memory", "[files]") {
  const Scratch scratch;
  constexpr std::size_t size = std::size_t{48} << 20;
  plant(scratch / "from", {{"large", ""}});
  fs::resize_file(scratch / "from/large", size);
  const bool is_folder = GENERATE(true, false);
  Narrow snapshot(is_folder ? snapshot_of_folder(scratch / "from", AfterReading::keep)
                            : snapshot_of_file(scratch / "from/large", AfterReading::keep),
                  size);
  (is_folder ? restore_folder : restore_file)(snapshot, scratch / "to").value();
  CHECK(fs::file_size(scratch / (is_folder ? "to/large" : "to")) == size);
  CHECK(snapshot.growth() < size / 16);
}

TEST_CASE("a damaged stream is refused and changes nothing", "[files]") {
  const Scratch scratch;
  plant(scratch / "", {{"to/old", "kept"}});
  const Tree before = tree_at(scratch / "");
  const auto code_of = [&](const Bytes& stream) {
    const Result<void> restored = restore_folder(*snapshot_of(stream), scratch / "to");
    CHECK(tree_at(scratch / "") == before);
    return restored ? Errc{} : restored.code();
  };
  const Bytes whole = golden_folder();
  const Bytes head = whole.substr(0, 12);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    CHECK(code_of(whole.substr(0, size)) == Errc::corrupt);
  }
  for (const Bytes& items :
       {item(2, "../out", "x"), item(2, scratch / "out", "x"), item(2, ""), item(1, "."),
        item(2, "a\0b"s), item(3, "a"), item(1, "a", "x"), item(2, "a") + item(2, "a"),
        item(2, "b") + item(2, "a"), item(0, "")}) {
    CHECK(code_of(Bytes(head).append(items).append(item(0, ""))) == Errc::corrupt);
  }
  CHECK(code_of("some other snapshot") == Errc::corrupt);
  CHECK(code_of("RAFTFLDR\2\0\0\0"s) == Errc::newer_format);
}

TEST_CASE("a restore whose reader or disk fails keeps the old file", "[files]") {
  const Scratch scratch;
  plant(scratch / "", {{"to", "kept"}});
  CHECK(restore_file(*failed_snapshot({Errc::storage_full, "no space"}), scratch / "to").code() ==
        Errc::storage_full);

  rlimit usual{};
  ::getrlimit(RLIMIT_FSIZE, &usual);
  const rlimit small{1000, usual.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  ::setrlimit(RLIMIT_FSIZE, &small);
  const Result<void> restored = restore_file(*snapshot_of(Bytes(5000, 'x')), scratch / "to");
  ::setrlimit(RLIMIT_FSIZE, &usual);
  std::signal(SIGXFSZ, handler);
  CHECK_THAT(restored.error().detail, Catch::Contains("cannot write " + scratch / "to.part"));
  CHECK(replace_path(scratch / "missing", scratch / "to").code() == Errc::storage_failed);
  CHECK(tree_at(scratch / "") == Tree{{"to", "kept"}});
}

TEST_CASE("what cannot be captured is named, and never read as a short snapshot", "[files]") {
  const Scratch scratch;
  plant(scratch / "d", {{"f", "four"}});
  auto snapshot = snapshot_of_folder(scratch / "d", AfterReading::keep);
  std::string expected = "has changed since it was captured";
  SECTION("a file has grown") { fs::resize_file(scratch / "d/f", 5); }
  SECTION("a file has shrunk") { fs::resize_file(scratch / "d/f", 3); }
  SECTION("a file is gone") {
    fs::remove(scratch / "d/f");
    expected = "cannot open " + scratch / "d/f";
  }
  SECTION("the folder is missing") {
    snapshot = snapshot_of_folder(scratch / "none", AfterReading::remove);
    expected = "cannot list " + scratch / "none";
  }
  SECTION("a link") {
    fs::create_symlink("f", scratch / "d/link");
    snapshot = snapshot_of_folder(scratch / "d", AfterReading::keep);
    expected = "d/link is neither a file nor a folder";
  }
  SECTION("a folder is given as a file") {
    snapshot = snapshot_of_file(scratch / "d", AfterReading::remove);
    expected = "is no regular file";
  }
  CHECK_THROWS_WITH(read_all(*snapshot).value(), Catch::Contains(expected));
  CHECK_FALSE(snapshot->read(1));
  snapshot.reset();
  CHECK(fs::exists(scratch / "d"));
}

}  // namespace raft::file_snapshot_cases
