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
    says: Sequence[str] = ()  # Each pattern matches CMake's output once.
    omits: Sequence[str] = ()
    has: Sequence[str] = ()  # Each pattern matches a command of the default build.
    lacks: Sequence[str] = ()
    parses: str = ""  # The compiler checks the syntax with the one command that matches.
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


def boost_header(version: str) -> dict[str, str]:
    return {"own/boost/version.hpp": f'#define BOOST_LIB_VERSION "{version}"\n'}


def named_target(package: str, headers: str) -> str:
    return f"""add_library(own_{package} INTERFACE)
               target_include_directories(own_{package} INTERFACE {headers})
               set(LIBRAFT_{package.upper()}_TARGET own_{package})\n"""


def plugin(links: str, wrapper_links: str) -> str:
    """A shared library, beside a tool that links the static RocksDB."""
    return f"""add_library(wrapper STATIC counter.cpp)
               target_link_libraries(wrapper PRIVATE {wrapper_links})
               add_library(plugin SHARED server.cpp)
               target_link_libraries(plugin PRIVATE wrapper {links})
               add_executable(tool server.cpp)
               target_link_libraries(tool PRIVATE RocksDB::rocksdb)"""


BOOST_TREE = """
    foreach(name headers asio smart_ptr)
      add_library(boost_${name} INTERFACE)
      add_library(Boost::${name} ALIAS boost_${name})
      target_compile_definitions(boost_${name} INTERFACE OWN_${name})
    endforeach()
    set(CMAKE_DISABLE_FIND_PACKAGE_Boost ON)"""
FINDS = "find_package(RocksDB REQUIRED)"
FINDS_ARCHIVE = "find_library(ROCKSDB_LIBRARIES librocksdb.a REQUIRED)\n"
ADDS_TREE = "add_subdirectory(${HABIT}/own own EXCLUDE_FROM_ALL)"
NO_RTTI = "add_compile_options(-fno-rtti)"
LINKS_OWN = [r"-o program .*libraft-cpp\.a.*libown\.a"]
COMPLETE_ARCHIVE = [r"-o program .*librocksdb\.a .*zstd"]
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
    Habit("a raftctl of its own", CONTAINED, """
          set(LIBRAFT_INSTALL ON)
          set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)""", """
          add_executable(raftctl counter.cpp)
          get_target_property(is_there libraft_raftctl TYPE)""",
          has=["-o bin/raftctl"], lacks=["libraft_raftctl"]),
    Habit("the policies of CMake 2.8", INSTALLED, """
          if(CMAKE_VERSION VERSION_LESS 4)  # Later versions have dropped them.
            cmake_policy(VERSION 2.8.12)
          endif()""", has=[r"librocksdb\.so"], omits=["Warning"]),
    Habit("an absolute folder for libraries", CONTAINED, """
          set(LIBRAFT_INSTALL ON)
          set(CMAKE_INSTALL_PREFIX /own)
          set(CMAKE_INSTALL_LIBDIR /other/lib)""", """
          execute_process(COMMAND pkg-config --cflags --libs libraft/libraft-cpp-sim.pc
                          WORKING_DIRECTORY ${CMAKE_BINARY_DIR})""",
          says=["-I/own/include ", "-L/other/lib "]),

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
          has=[*LINKS_OWN, "(?s)download-rocksdb.*manifest_summary"], lacks=SYSTEM_ROCKSDB),
    Habit("an external project with variables", CONTAINED,
          "add_custom_target(rocksdb)\nset(ROCKSDB_LIBRARY ${HABIT}/libown.a)",
          refusal="name it in LIBRAFT_ROCKSDB_TARGET"),
    Habit("linking the static RocksDB", before=FINDS,
          after="target_link_libraries(program PRIVATE RocksDB::rocksdb)",
          has=[r"librocksdb\.a"], lacks=[r"librocksdb\.so"]),
    Habit("asking for the static RocksDB", INSTALLED, "set(LIBRAFT_STATIC_ROCKSDB ON)",
          has=[r"librocksdb\.a"], lacks=[r"librocksdb\.so"]),
    Habit("RocksDB in its tree", CONTAINED, ADDS_TREE, files=rocksdb_tree("9.1.0"),
          has=[r"-o program .*own/librocksdb\.a", "own/include.*-fno-rtti.*manifest_summary"],
          lacks=SYSTEM_ROCKSDB),
    Habit("a shared RocksDB in its tree", CONTAINED, ADDS_TREE,
          "target_link_libraries(program PRIVATE rocksdb-shared)", rocksdb_tree("9.1.0"),
          lacks=[r"librocksdb\.a", *SYSTEM_ROCKSDB]),
    Habit("a RocksDB that loses data", before=ADDS_TREE, files=rocksdb_tree("8.5.0"),
          refusal="RocksDB 8.5.0 can lose data"),
    Habit("another RocksDB than the archive's", INSTALLED, ADDS_TREE, files=rocksdb_tree("99.1.0"),
          refusal="but this project uses 99.1"),
    Habit("a plugin, and a tool with the static RocksDB", CONTAINED, FINDS,
          plugin("libraft::raft", ""), has=[r"-o libplugin.*librocksdb\.so"]),
    Habit("a plugin that links libraft indirectly", INSTALLED, FINDS,
          plugin("", "libraft::raft"), has=[r"-o libplugin.*librocksdb\.so"]),
    Habit("a plugin that contains the static RocksDB", INSTALLED, FINDS,
          plugin("libraft::raft", "RocksDB::rocksdb"), lacks=[r"librocksdb\.so"]),
    Habit("a bare archive in a variable", INSTALLED, FINDS_ARCHIVE, has=COMPLETE_ARCHIVE),
    Habit("a bare archive that is cached after libraft", CONTAINED, after=FINDS_ARCHIVE,
          configures_twice=True, has=COMPLETE_ARCHIVE),
    Habit("a bare archive, and its own targets before and after libraft", CONTAINED,
          FINDS_ARCHIVE + imported("Snappy::snappy"),
          imported("RocksDB::rocksdb") + imported("zstd::zstd"),
          has=[r"librocksdb\.a"], lacks=[r"lib(rocksdb|zstd)\.so"]),
    Habit("an optional libraft beside an unbuilt RocksDB", INSTALLED, """
          set(ROCKSDB_LIBRARY ${HABIT}/libown.a)
          find_package(libraft QUIET)
          message(STATUS "found: ${libraft_FOUND}, ${libraft_NOT_FOUND_MESSAGE}")
          unset(ROCKSDB_LIBRARY)""", says=["found: 0, .* is not built yet"]),
    Habit("asking for the static RocksDB after pkg-config", INSTALLED, """
          find_package(PkgConfig REQUIRED)
          pkg_check_modules(ROCKSDB REQUIRED rocksdb)
          set(LIBRAFT_STATIC_ROCKSDB ON)""", has=COMPLETE_ARCHIVE, lacks=[r"librocksdb\.so"]),
    Habit("reading the results of libraft's search", INSTALLED,
          after='message(STATUS "found: ${RocksDB_FOUND}, ${RocksDB_VERSION}")',
          says=[r"found: 1, \d+\.\d+"]),
    Habit("requiring every search for RocksDB to succeed", INSTALLED,
          "set(CMAKE_REQUIRE_FIND_PACKAGE_RocksDB ON)", has=SYSTEM_ROCKSDB),
    Habit("a RocksDB that lacks a dependency", before="set(RocksDB_DIR ${HABIT})",
          files={"RocksDBConfig.cmake": "include(CMakeFindDependencyMacro)\nfind_dependency(Zip9)"},
          refusal="Zip9"),
    Habit("headers that the build will make, in a variable", CONTAINED,
          imported("rocksdb") + "set(ROCKSDB_INCLUDE_DIRS ${CMAKE_BINARY_DIR}/later)",
          has=["build/later.*manifest_summary"]),
    Habit("headers that the build will make, in targets", CONTAINED,
          named_target("rocksdb", "${CMAKE_BINARY_DIR}/later")
          + named_target("boost", "${CMAKE_BINARY_DIR}/boost") + "set(Boost_INCLUDE_DIRS /other)",
          has=["build/later.*manifest_summary", "build/boost.*raft_net"], lacks=[" /other"]),
    Habit("Boost in its tree", INSTALLED, BOOST_TREE, has=[r"OWN_asio.*program\.dir"]),
    Habit("Boost in its tree", CONTAINED, BOOST_TREE,
          has=["OWN_asio.*raft_net", "OWN_smart_ptr.*raft_storage"]),
    Habit("an imported Boost", CONTAINED, """
          add_library(Boost::headers INTERFACE IMPORTED)
          target_include_directories(Boost::headers INTERFACE ${HABIT}/boost)""",
          files={"boost/file": ""}, has=["spaces/boost.*raft_net"]),
    Habit("an old Boost", before="find_package(Boost)\nset(Boost_VERSION_STRING 1.74.0)",
          refusal="libraft needs Boost 1.81"),
    Habit("an old Boost in a named target", CONTAINED, named_target("boost", "${HABIT}/own"),
          files=boost_header("1_74"), refusal="libraft needs Boost 1.81"),
    Habit("its own target boost_asio", INSTALLED, "add_library(boost_asio INTERFACE)"),
    Habit("another Boost than the archive's", INSTALLED, """
          add_library(Boost::headers INTERFACE IMPORTED)
          target_include_directories(Boost::headers INTERFACE ${HABIT}/own)""",
          files=boost_header("1_999"), says=[r"Warning .* but this project uses 1\.999"]),
    Habit("finding RocksDB after libraft, and reading the choice",
          after=FINDS + "\ntarget_link_libraries(program PRIVATE RocksDB::rocksdb)",
          has=COMPLETE_ARCHIVE, lacks=[r"librocksdb\.so"], omits=["Warning"],
          says=[r"RocksDB [\d.]+: RocksDB::rocksdb \(override with LIBRAFT_ROCKSDB_TARGET",
                r"Boost [\d.]+: Boost::headers \(override with LIBRAFT_BOOST_TARGET"]),
    Habit("a quiet search", INSTALLED, "find_package(libraft QUIET)", omits=["libraft uses"]),

    # Flags
    Habit("Asio without its deprecated parts", CONTAINED,
          "add_compile_definitions(BOOST_ASIO_NO_DEPRECATED)",
          "set_target_properties(raft_net PROPERTIES UNITY_BUILD OFF)",
          parses=r" -c .*/listener\.cpp"),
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
