// Everything that a user of libraft needs.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/crc32c.hpp>
#include <libraft/error.hpp>
#include <libraft/error_code.hpp>
#include <libraft/file_snapshot.hpp>
#include <libraft/log_writer.hpp>
#include <libraft/membership.hpp>
#include <libraft/metrics.hpp>
#include <libraft/metrics_page.hpp>
#include <libraft/node.hpp>
#include <libraft/node_files.hpp>
#include <libraft/notifier.hpp>
#include <libraft/offline.hpp>
#include <libraft/options.hpp>
#include <libraft/ordered_map.hpp>
#include <libraft/request.hpp>
#include <libraft/server.hpp>
#include <libraft/session_pool.hpp>
#include <libraft/settings.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/status.hpp>
#include <libraft/tls.hpp>
#include <libraft/types.hpp>
#include <libraft/version.hpp>
