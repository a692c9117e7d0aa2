# The dashboard is embedded as a string literal, which clang limits to 64 KiB.
set(page_header ${CMAKE_CURRENT_BINARY_DIR}/generated/kvserver/ui/dashboard_page.hpp)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ui/dashboard.html)
file(READ ui/dashboard.html page)
file(CONFIGURE OUTPUT ${page_header} @ONLY
  CONTENT "inline constexpr char dashboard_page[] = R\"html(@page@)html\";\n")
target_include_directories(kvserver_http PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
