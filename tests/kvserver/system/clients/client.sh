# As client.py.
set -euo pipefail
source ./show.sh  # The example, which loads cache.sh.
name=$1
shift
nodes="http://$1 http://$2 http://$3"

expect() { [ "$1" = "$2" ] || { echo "$1 instead of $2" >&2; exit 1; }; }

expect "$(cache_fill_once "brief/$name" 0.000001 echo made)" made

# The first node that is asked dies in the middle of the value.
cache_set "whole/$name" "the whole value"
read -r port < <(python3 -c '
import socket
listener = socket.create_server(("127.0.0.1", 0))
listener.settimeout(60)
print(listener.getsockname()[1], flush=True)
client, _ = listener.accept()
client.recv(4096)
client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 15\r\n\r\nthe")')
expect "$(nodes="http://127.0.0.1:$port $nodes" cache_get "whole/$name")" "the whole value"

for ((count = 1; ; ++count)); do
  [ ! -e enough ] || break
  expect "$(cache_incr "count/$name")" "$count"
  cache_set "text/$name" "$count &ä/" 60
  expect "$(cache_get "text/$name")" "$count &ä/"
  page=$(cache_fill_once "page/shell/$count" 300 cache_incr made/shell)
  [ "$page" -gt 0 ]
done
cache_delete "text/$name"
if cache_get "text/$name"; then exit 1; fi
