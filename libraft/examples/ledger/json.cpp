// Compiles Boost.JSON from its headers, so that its binary library need not be installed.
#include <boost/json/src.hpp>
