// Compiles Boost.JSON from its headers, so that no library of it must be installed.
#include <boost/json/src.hpp>
