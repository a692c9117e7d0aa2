// What every socket of the transport is set to.
#pragma once

#include <boost/asio/ip/tcp.hpp>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "transport/tcp/reach.hpp"

namespace raft::net {

/// For a connected socket: no delay, no blocking, not inherited by child processes, and broken by
/// the system once the other side has not answered for about `silence_max`, also while nothing is
/// sent. An option that the system refuses is left as it is: none is needed for correctness.
void prepare_stream(boost::asio::ip::tcp::socket& socket, Duration silence_max);

/// Keeps a listening port from living on in a child process of the user's program.
void close_on_exec(boost::asio::ip::tcp::acceptor& acceptor);

/// The socket that owns an accepted descriptor. After an error the descriptor is closed.
Result<boost::asio::ip::tcp::socket> stream_of(const boost::asio::any_io_executor& executor,
                                               int descriptor, Reach reach);

}  // namespace raft::net
