"""Compiles a program with the mistakes that would lose or corrupt state, and expects each error.

The arguments are the compiler and its flags, which may be separated by semicolons.
"""
import subprocess
import sys

HEAD = """#include <libraft/typed/machine.hpp>
struct Ping { int number = 0; };
BOOST_DESCRIBE_STRUCT(Ping, (), (number))
#define STATE(Name, ...) struct Name { static constexpr unsigned version = 1; \\
  using Commands = raft::List<Ping>; __VA_ARGS__; }; BOOST_DESCRIBE_STRUCT(Name, (), (table))
#define RUNS(Name, ...) STATE(Name, void apply(const Ping&) {} __VA_ARGS__) \\
  raft::InMemory<Name> the##Name;
"""
# Each mistake is one line, with a part of its error.
MISTAKES = [
    ("struct Half { int a; std::optional<int> b; }; BOOST_DESCRIBE_STRUCT(Half, (), (a)) "
     "RUNS(A, raft::Table<int, Half> table)", "must name every member"),
    ("RUNS(B, raft::Table<int> table; raft::Table<int> other)", "must name every member"),
    ("RUNS(C, raft::Table<double> table)", "a key can have no double"),
    ("enum class Bare { one }; RUNS(D, raft::Table<int, Bare> table)", "cannot be stored"),
    ("STATE(E, int apply(const Ping&) { return 1; } raft::Table<int> table) raft::InMemory<E> e;",
     "must return the command's Reply"),
    ("struct Due { int id; }; BOOST_DESCRIBE_STRUCT(Due, (), (id)) "
     "RUNS(F, raft::Timers<Due> table; void on_timer(Due) {}) "
     "auto f = raft::Codec<F>::encode(Due{});",
     "none of the state's Commands"),
    ("RUNS(G, raft::Table<int> table) void query(const G& state) { state.table.erase(1); }",
     "argument"),
    ("RUNS(H, int table)", "only a Table or Timers is replicated"),
    ("RUNS(I, raft::Table<int> table) auto all = [](const I& state) { return state.table.scan(); };"
     "auto rows = theI.run(all, {});", "a scan must not leave its query"),
]

flags = [flag for word in sys.argv[1:] for flag in word.split(";") if flag != "-I"]
source = HEAD + "".join(f"{line}\n" for line, _ in MISTAKES)
errors = subprocess.run([*flags, "-std=c++20", "-fsyntax-only", "-x", "c++", "-"], input=source,
                        text=True, capture_output=True).stderr
reported = [line for line in errors.splitlines() if "error" in line]
wanted = [text for _, text in MISTAKES]
missing = {text for text in wanted if sum(text in line for line in reported) < wanted.count(text)}
sys.exit(f"{errors}\nno error says: {missing}" if missing else 0)
