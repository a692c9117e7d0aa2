# Embeds the dashboard's files in kvserver_http, as string literals in a generated header.
#
# The scripts are modules, so that the linter and the type checker can follow their imports. The
# page has them as one module without the imports. So list each after those that it imports.
set(scripts
  format bytes dom requests feed samples node place token actions forms saving editor list failover
  health changes members figures main)

# clang limits a string literal to 64 KiB, so each file gets its own.
function(append_literal variable name)
  set(file ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/${name})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  string(REGEX REPLACE "\nimport [^;]*;" "" text "${text}")
  set(${variable} "${${variable}}R\"file(${text})file\"" PARENT_SCOPE)
endfunction()

append_literal(markup_literal page.html)
append_literal(style_literal style.css)
foreach(script ${scripts})
  append_literal(script_literals ${script}.js)
  string(APPEND script_literals ",\n")
endforeach()

set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(CONFIGURE OUTPUT ${generated}/kvserver/api/ui/dashboard_page.hpp @ONLY CONTENT [[
inline constexpr const char* dashboard_markup = @markup_literal@;
inline constexpr const char* dashboard_style = @style_literal@;
inline constexpr const char* dashboard_scripts[] = {@script_literals@};
]])
target_include_directories(kvserver_http PRIVATE ${generated})
