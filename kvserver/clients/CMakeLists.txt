# The C++ client: the targets kvserver::client and, for https, kvserver::client_tls. This folder is
# also a project of its own, which needs neither libraft nor RocksDB.
cmake_minimum_required(VERSION 3.25)
project(kvserver-client LANGUAGES CXX)

if(NOT TARGET Boost::headers)
  find_package(Boost 1.81 REQUIRED GLOBAL)
endif()
find_package(Threads REQUIRED GLOBAL)
find_package(OpenSSL QUIET GLOBAL)

add_library(kvserver_client INTERFACE)
target_compile_features(kvserver_client INTERFACE cxx_std_17)
target_include_directories(kvserver_client INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}> $<INSTALL_INTERFACE:include/kvserver>)
target_link_libraries(kvserver_client INTERFACE Boost::headers Threads::Threads)

add_library(kvserver_client_tls INTERFACE)
target_compile_definitions(kvserver_client_tls INTERFACE KVSERVER_CLIENT_TLS)
target_link_libraries(kvserver_client_tls INTERFACE kvserver_client OpenSSL::SSL)

foreach(name client client_tls)
  add_library(kvserver::${name} ALIAS kvserver_${name})
  set_target_properties(kvserver_${name} PROPERTIES EXPORT_NAME ${name})
endforeach()

# Within another project, only the component `kvserver` installs the client.
set(component)
if(NOT PROJECT_IS_TOP_LEVEL)
  set(component COMPONENT kvserver EXCLUDE_FROM_ALL)
endif()
set(config ${CMAKE_CURRENT_BINARY_DIR}/kvserver-client-config.cmake)
file(CONFIGURE OUTPUT ${config} @ONLY CONTENT [[
include(CMakeFindDependencyMacro)
find_dependency(Boost 1.81)
find_dependency(Threads)
find_package(OpenSSL QUIET)  # Only kvserver::client_tls needs it.
include(${CMAKE_CURRENT_LIST_DIR}/kvserver-client-targets.cmake)
]])
install(TARGETS kvserver_client kvserver_client_tls EXPORT kvserver-client-targets)
install(EXPORT kvserver-client-targets NAMESPACE kvserver::
        DESTINATION share/cmake/kvserver-client ${component})
install(FILES ${config} DESTINATION share/cmake/kvserver-client ${component})
install(FILES cache.hpp lock.hpp DESTINATION include/kvserver ${component})
