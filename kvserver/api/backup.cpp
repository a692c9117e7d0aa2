// `/v1/snapshot`: all keys as of one moment.
#include <boost/asio/post.hpp>
#include <optional>
#include <utility>

#include "kvserver/api/handlers.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr std::size_t part_bytes = std::size_t{64} << 10;

// Reads one part after the other on a worker, since the store may be on a disk. A part that
// is being read when the client leaves is not waited for: that disk may hang.
class BackupStream final : public BodyStream, public std::enable_shared_from_this<BackupStream> {
 public:
  BackupStream(Cache& cache, Backup backup)
      : executor_(cache.backend().executor()),
        scheduler_(cache.scheduler().weak_from_this()),
        backup_(std::move(backup)) {}

  // An unfinished backup may be the last owner of gigabytes: the values that were overwritten since
  // it began, or all keys that a snapshot has replaced. Freeing them would stall the executor.
  ~BackupStream() override {
    const auto scheduler = scheduler_.lock();
    if (scheduler) asio::post(scheduler->workers(), [unread = std::move(backup_.bytes)] {});
  }

  void start(std::function<void()> wake) override {
    wake_ = std::move(wake);
    fetch();
  }

  More read(std::string& out, std::size_t) override {
    if (!part_) return More::later;
    const Result<Bytes> part = *std::exchange(part_, std::nullopt);
    if (!part) return More::broken;
    if (part->empty()) return More::never;
    out.append(*part);
    fetch();
    return More::later;
  }

  void beat(std::string&) override {}
  bool is_endless() const override { return false; }

 private:
  void fetch() {
    asio::thread_pool& workers = scheduler_.lock()->workers();
    asio::post(workers, [executor = executor_, backup = backup_.bytes, weak = weak_from_this()] {
      asio::post(executor, [weak, part = backup->read(part_bytes)] {
        const auto self = weak.lock();
        if (!self) return;
        self->part_ = part;
        self->wake_();
      });
    });
  }

  const asio::any_io_executor executor_;
  const std::weak_ptr<Scheduler> scheduler_;  // At shutdown, a connection may outlive it.
  Backup backup_;
  std::function<void()> wake_;
  std::optional<Result<Bytes>> part_;  // Absent while it is read.
};

}  // namespace

Answer back_up(Service& service, Call& call, Job) {
  Backup backup = co_await service.cache().back_up(call.reading());
  Response response;
  response.content_type = octet_stream;
  response.stream = std::make_shared<BackupStream>(service.cache(), std::move(backup));
  co_return response;
}

}  // namespace kv
