"""The habits of projects that link libraft, and what must hold with each. hosts.py tries them."""
from collections.abc import Mapping, Sequence
from typing import NamedTuple

INSTALLED = ("find_package",)
CONTAINED = ("add_subdirectory",)


class Habit(NamedTuple):
    name: str
    ways: Sequence[str] = INSTALLED + CONTAINED
    before: str = ""  # The project runs this CMake code before it gets libraft.
    after: str = ""
    files: Mapping[str, str] = {}  # They are written to ${HABIT}, which is on the module path.
    generator: str = "Ninja"
    configures_twice: bool = False
    refusal: str = ""  # CMake must fail with this text.
    has: Sequence[str] = ()  # Each pattern matches a command of the default build.
    lacks: Sequence[str] = ()
    installs: str = ""  # The only folder that the project's installation makes.
    runs: Sequence[str] = ()  # A target to build and run, and its arguments.
    typed: str = ""
    prints: str = ""


def version_header(version: str) -> dict[str, str]:
    lines = (f"#define ROCKSDB_{part} {number}\n"
             for part, number in zip(("MAJOR", "MINOR", "PATCH"), version.split(".")))
    return {"own/include/rocksdb/version.h": "".join(lines)}


def imported(name: str) -> str:
    return f"""add_library({name} STATIC IMPORTED)
               set_target_properties({name} PROPERTIES IMPORTED_LOCATION ${{HABIT}}/libown.a)\n"""


def find_module(ending: str = "") -> dict[str, str]:
    return {"libown.a": "", "FindRocksDB.cmake": """
        find_path(ROCKSDB_INCLUDE_DIR rocksdb/db.h)
        find_library(ROCKSDB_LIBRARY own PATHS ${HABIT})
        set(RocksDB_FOUND TRUE)\n""" + ending}


def rocksdb_tree(version: str) -> dict[str, str]:
    return {**version_header(version), "own/db.cc": "", "own/CMakeLists.txt": """
        add_library(rocksdb STATIC db.cc)
        add_library(rocksdb-shared SHARED db.cc)
        add_executable(ldb db.cc)
        target_link_libraries(ldb rocksdb)"""}


BOOST_TREE = """
    foreach(name headers asio smart_ptr)
      add_library(boost_${name} INTERFACE)
      add_library(Boost::${name} ALIAS boost_${name})
      target_compile_definitions(boost_${name} INTERFACE OWN_${name})
    endforeach()
    set(CMAKE_DISABLE_FIND_PACKAGE_Boost ON)"""
FINDS = "find_package(RocksDB REQUIRED)"
ADDS_TREE = "add_subdirectory(${HABIT}/own own EXCLUDE_FROM_ALL)"
NO_RTTI = "add_compile_options(-fno-rtti)"
LINKS_OWN = [r"-o program .*libraft-cpp\.a.*libown\.a"]
SYSTEM_ROCKSDB = ["/usr/[^ ]*librocksdb"]

HABITS = [
    # The build
    Habit("no settings of its own", before="set(KEEPS_SETTINGS ON)", has=[r"librocksdb\.so"]),
    Habit("linking only the library", CONTAINED,
          lacks=["raft_sim", "libraft-cpp-core", "kvserver_", "catch_main"]),
    Habit("modules with the names of ours", CONTAINED, "set(LIBRAFT_INSTALL ON)",
          files={f"{name}.cmake": 'message(FATAL_ERROR "libraft has read a module of the host")'
                 for name in ("toolchain", "packages", "install", "libraft-rocksdb")}),
    Habit("headers with the names of ours", CONTAINED, "include_directories(/host)",
          has=["libraft/src.* -I/host"], lacks=["-I/host .*-I[^ ]*libraft/src"]),
    Habit("warnings as errors", CONTAINED, "add_compile_options(-Wall -Wextra -Weffc++ -Werror)",
          has=[" -w .*raft_core"], lacks=[r" (-w|-Wconversion) .*program\.dir"]),
    Habit("C++17", before="set(CMAKE_CXX_STANDARD 17)", has=[r"\+\+20"], lacks=[r"\+\+17"]),
    Habit("C++23", CONTAINED, "set(CMAKE_CXX_STANDARD 23)", has=[r"\+\+2[3b] .*raft_core"]),
    Habit("shared libraries with hidden symbols", CONTAINED,
          "set(BUILD_SHARED_LIBS ON)\nset(CMAKE_CXX_VISIBILITY_PRESET hidden)",
          has=["-fPIC .*raft_core"], lacks=[" -shared "]),
    Habit("unity builds", CONTAINED, "set(CMAKE_UNITY_BUILD ON)", has=[r"-c .*/identity\.cpp"]),
    Habit("several configurations", generator="Ninja Multi-Config",
          has=[r"-o Debug/program .*libraft-cpp\.a"]),
    Habit("an installation without libraft", CONTAINED,
          after="install(FILES host.hpp DESTINATION own)", installs="own"),
    Habit("an exported library that links libraft", CONTAINED, "set(LIBRAFT_INSTALL ON)", """
          add_library(own STATIC counter.cpp)
          target_link_libraries(own PUBLIC libraft::raft)
          install(TARGETS own EXPORT own)
          install(EXPORT own DESTINATION share)""", has=["libraft-cpp-sim", "libraft-cpp-core"]),

    # RocksDB and Boost
    Habit("a find module that sets variables", before=FINDS, files=find_module(),
          has=LINKS_OWN, lacks=SYSTEM_ROCKSDB),
    Habit("a find module that makes a target", before=FINDS,
          files=find_module(imported("RocksDB::RocksDB")), has=LINKS_OWN, lacks=SYSTEM_ROCKSDB),
    Habit("a find module that only libraft calls", configures_twice=True,
          files=find_module(imported("RocksDB::rocksdb")
                            + "target_link_libraries(RocksDB::rocksdb INTERFACE snappy)"),
          has=[*LINKS_OWN, "-lsnappy"], lacks=SYSTEM_ROCKSDB),
    Habit("a find module that finds nothing", files={"FindRocksDB.cmake": ""}, has=SYSTEM_ROCKSDB),
    Habit("an external project with a target", CONTAINED, imported("engine") + """
          add_custom_target(rocksdb COMMAND download-rocksdb)
          add_dependencies(engine rocksdb)
          set(LIBRAFT_ROCKSDB_TARGET engine)""",
          has=[*LINKS_OWN, "(?s)download-rocksdb.*rocks_engine"], lacks=SYSTEM_ROCKSDB),
    Habit("an external project with variables", CONTAINED,
          "add_custom_target(rocksdb)\nset(ROCKSDB_LIBRARY ${HABIT}/libown.a)",
          refusal="name it in LIBRAFT_ROCKSDB_TARGET"),
    Habit("linking the static RocksDB", before=FINDS,
          after="target_link_libraries(program PRIVATE RocksDB::rocksdb)",
          has=[r"librocksdb\.a"], lacks=[r"librocksdb\.so"]),
    Habit("asking for the static RocksDB", INSTALLED, "set(LIBRAFT_STATIC_ROCKSDB ON)",
          has=[r"librocksdb\.a"], lacks=[r"librocksdb\.so"]),
    Habit("RocksDB in its tree", CONTAINED, ADDS_TREE, files=rocksdb_tree("9.1.0"),
          has=[r"-o program .*own/librocksdb\.a", "own/include.*-fno-rtti.*rocks_engine"],
          lacks=SYSTEM_ROCKSDB),
    Habit("a shared RocksDB in its tree", CONTAINED, ADDS_TREE,
          "target_link_libraries(program PRIVATE rocksdb-shared)", rocksdb_tree("9.1.0"),
          lacks=[r"librocksdb\.a", *SYSTEM_ROCKSDB]),
    Habit("a RocksDB that loses data", before=ADDS_TREE, files=rocksdb_tree("8.5.0"),
          refusal="RocksDB 8.5.0 can lose data"),
    Habit("another RocksDB than the archive's", INSTALLED, ADDS_TREE, files=rocksdb_tree("99.1.0"),
          refusal="but this project uses 99.1"),
    Habit("Boost in its tree", INSTALLED, BOOST_TREE, has=[r"OWN_asio.*program\.dir"]),
    Habit("Boost in its tree", CONTAINED, BOOST_TREE,
          has=["OWN_asio.*raft_net", "OWN_smart_ptr.*raft_storage"]),
    Habit("an imported Boost", CONTAINED, """
          add_library(Boost::headers INTERFACE IMPORTED)
          target_include_directories(Boost::headers INTERFACE ${HABIT}/boost)""",
          files={"boost/file": ""}, has=["spaces/boost.*raft_net"]),
    Habit("an old Boost", before="find_package(Boost)\nset(Boost_VERSION_STRING 1.74.0)",
          refusal="libraft needs Boost 1.81"),

    # Flags
    Habit("no RTTI, with a Server", INSTALLED, NO_RTTI, runs=["program"], prints="1\n2\n"),
    Habit("no RTTI, with a durable machine", INSTALLED, NO_RTTI, """
          add_executable(durable ${SOURCE}/libraft/examples/rocksdb_node.cpp)
          target_link_libraries(durable PRIVATE libraft::raft)""",
          runs=["durable", "1", "127.0.0.1:0", "import"], typed="add a 7\n", prints="7\n"),
    Habit("no RTTI in the machine of a Node", INSTALLED,
          "set_source_files_properties(counter.cpp PROPERTIES COMPILE_OPTIONS -fno-rtti)",
          runs=["node"], prints="1\n2\n"),
    Habit("no RTTI in Asio, unlike the archive", INSTALLED, NO_RTTI,
          runs=["node"], prints="(.*differ in -fno-rtti.*\n){2}"),

    # The process
    Habit("a long compaction", INSTALLED, runs=["compaction"],
          prints="the log shrinks\nthe map takes writes\nthe shared pool is unchanged\n"),
    Habit("a global locale, with a log", INSTALLED, runs=["log_locale"],
          prints=r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z info .*hello\n"),
    Habit("a global locale, with the simulator", INSTALLED, runs=["sim_locale"], prints="equal\n"),
]
