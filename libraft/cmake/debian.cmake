# The target `package`: libraft-cpp-dev, raftctl and kvserver as Debian packages, one for each component.

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL libraft raftctl)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_PACKAGE_CONTACT "libraft" CACHE STRING "The maintainer of the Debian packages")
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/debian-changelog.cmake)

set(CPACK_DEBIAN_LIBRAFT_PACKAGE_NAME libraft-cpp-dev)
set(CPACK_DEBIAN_LIBRAFT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBRAFT_DESCRIPTION
    "Headers and static libraries of libraft and its simulator,\nfor CMake and pkg-config.")
# The archives fit the minor versions of Boost and RocksDB with which they were compiled.
string(REGEX MATCH "(.*)\\.(.*)" rocksdb "${libraft_rocksdb_release}")
math(EXPR next_minor "${CMAKE_MATCH_2} + 1")
string(JOIN ", " CPACK_DEBIAN_LIBRAFT_PACKAGE_DEPENDS
  "libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev"
  "librocksdb-dev (>= ${rocksdb})"
  "librocksdb-dev (<< ${CMAKE_MATCH_1}.${next_minor})"
  "libssl-dev")
set(CPACK_DEBIAN_LIBRAFT_PACKAGE_RECOMMENDS "g++, pkgconf | cmake, raftctl")

set(CPACK_DEBIAN_RAFTCTL_PACKAGE_NAME raftctl)
set(CPACK_DEBIAN_RAFTCTL_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_RAFTCTL_DESCRIPTION
    "The tool that operates a program on libraft:\nstatus, members, backups and recovery.")
set(CPACK_DEBIAN_RAFTCTL_PACKAGE_SHLIBDEPS ON)

if(TARGET kvserver)
  list(APPEND CPACK_COMPONENTS_ALL kvserver)
  set(ops ${PROJECT_SOURCE_DIR}/kvserver/ops)
  # A plain `cmake --install` installs only the library and raftctl.
  set(in_package COMPONENT kvserver EXCLUDE_FROM_ALL)
  install(TARGETS kvserver kvctl RUNTIME DESTINATION bin ${in_package})
  install(FILES ${PROJECT_SOURCE_DIR}/kvserver/kvctl/kvctl.bash RENAME kvctl
    DESTINATION share/bash-completion/completions ${in_package})
  # The units in the sources are for a server that is copied by hand.
  foreach(name kvserver@.service kvserver-replace@.service)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${ops}/${name})
    file(READ ${ops}/${name} unit)
    string(REPLACE /usr/local/bin/ /usr/bin/ unit "${unit}")
    file(WRITE ${PROJECT_BINARY_DIR}/${name} "${unit}")
    install(FILES ${PROJECT_BINARY_DIR}/${name} DESTINATION lib/systemd/system ${in_package})
  endforeach()
  install(FILES ${ops}/alerts.yaml ${ops}/dashboard.json DESTINATION share/kvserver ${in_package})
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/ ${PROJECT_SOURCE_DIR}/kvserver/clients
    DESTINATION share/doc/kvserver ${in_package} PATTERN __pycache__ EXCLUDE
    # pip and npm leave these in the clients' folder.
    PATTERN build EXCLUDE PATTERN *.egg-info EXCLUDE PATTERN commonjs EXCLUDE PATTERN *.tgz EXCLUDE)

  set(CPACK_DEBIAN_KVSERVER_PACKAGE_NAME kvserver)
  set(CPACK_DEBIAN_KVSERVER_PACKAGE_SECTION database)
  set(CPACK_DEBIAN_KVSERVER_DESCRIPTION
      "A replicated HTTP cache, its client kvctl,\nand the systemd unit kvserver@N for node N.")
  # The unit reloads a node with /bin/kill, which belongs to procps.
  set(CPACK_DEBIAN_KVSERVER_PACKAGE_DEPENDS "adduser, procps")
  set(CPACK_DEBIAN_KVSERVER_PACKAGE_RECOMMENDS ca-certificates)
  set(CPACK_DEBIAN_KVSERVER_PACKAGE_SHLIBDEPS ON)
  set(CPACK_DEBIAN_KVSERVER_PACKAGE_CONTROL_EXTRA
      ${ops}/debian/postinst ${ops}/debian/prerm ${ops}/debian/postrm)
endif()

include(CPack)
