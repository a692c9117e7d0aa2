#include <libraft/error.hpp>

namespace raft {
namespace {

struct Texts {
  const char* name;
  const char* message;
};

Texts texts(Errc code) {
  switch (code) {
    case Errc::not_leader:
      return {"not_leader", "this node is not the leader; nothing was applied"};
    case Errc::no_leader:
      return {"no_leader", "there was no leader until the deadline; nothing was applied"};
    case Errc::busy:
      return {"busy", "too much is in flight; nothing was applied, try again later"};
    case Errc::dropped:
      return {"dropped", "another entry was committed in its place; it was certainly not applied"};
    case Errc::unknown_outcome:
      return {"unknown_outcome",
              "it may or may not have been applied; retry only within a session"};
    case Errc::session_expired:
      return {"session_expired",
              "the session is no longer known; the request was not executed now"};
    case Errc::conflict:
      return {"conflict", "another change is under way, or the membership is not the expected one"};
    case Errc::id_taken:
      return {"id_taken",
              "the node id belongs to another data directory; remove that member first"};
    case Errc::invalid_argument:
      return {"invalid_argument", "the request can never succeed as it is"};
    case Errc::too_large:
      return {"too_large", "the command exceeds the size limit"};
    case Errc::timed_out:
      return {"timed_out", "the request did not end in time; nothing was changed"};
    case Errc::removed:
      return {"removed", "this node is no longer a member of the group"};
    case Errc::storage_full:
      return {"storage_full",
              "space or descriptors are short; nothing was applied, service resumes by itself"};
    case Errc::corrupt:
      return {"corrupt", "stored or received bytes are not what was written"};
    case Errc::storage_failed:
      return {"storage_failed", "the disk failed; this process can no longer take part"};
    case Errc::stopped:
      return {"stopped", "the group is shutting down; nothing was applied"};
    case Errc::data_missing:
      return {"data_missing", "a file of the data directory is missing"};
    case Errc::newer_format:
      return {"newer_format", "the stored data was written by a newer version"};
    case Errc::transferring:
      return {"transferring",
              "leadership is being transferred; nothing was applied, try again in a moment"};
    case Errc::machine_failed:
      return {"machine_failed", "the state machine failed; this replica has stopped"};
    case Errc::healing:
      return {"healing", "the state of this replica is damaged and is being replaced"};
    case Errc::compacted:
      return {"compacted", "the log no longer has these entries"};
    case Errc::version_too_old:
      return {"version_too_old",
              "the request needs a newer version than the cluster runs; nothing was applied"};
  }
  return {"unknown", "unknown error"};  // A number from elsewhere, cast to Errc.
}

}  // namespace

const char* to_string(Errc code) { return texts(code).name; }
const char* message(Errc code) { return texts(code).message; }

}  // namespace raft
