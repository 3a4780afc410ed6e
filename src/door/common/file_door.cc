#include "door/common/file_door.h"

#include <fmt/format.h>

#include "door/common/host.h"
#include "node/kind/lanes.h"
#include "runtime/lane.h"
#include "service/files/file_storage.h"
#include "service/files/reader.h"

namespace coterie::door {
namespace {

class FileDoor final : public Door {
 public:
  FileDoor(runtime::World& world, std::string_view protocol,
           net::StreamingHttpServer::Handler handler)
      : server_(world, protocol, std::move(handler)), acceptor_(world, protocol, server_) {}
  Acceptor& acceptor() override { return acceptor_; }

 private:
  net::StreamingHttpServer server_;
  Acceptor acceptor_;
};

}  // namespace

std::unique_ptr<Door> NewFileDoor(const Host& host, std::string_view protocol,
                                  NewFileHandler new_handler) {
  auto door =
      std::make_unique<FileDoor>(host.world, protocol, new_handler(host.files->On(0), host.access));
  if (host.lanes == nullptr) return door;
  door->acceptor().SpreadOver(
      host.lanes->reactors(),
      [&host, protocol, new_handler](const node::Reactor& at, std::size_t index) {
        const auto made = std::make_shared<FileDoor>(
            at.lane->world(), protocol, new_handler(host.files->On(index), *at.access));
        at.lane->Keep(made);
        return &made->acceptor();
      });
  return door;
}

runtime::Task<files::FileStatus> SendObject(files::Service* service, net::HttpExchange* exchange,
                                            const files::Entry* entry, ByteRange range, int status,
                                            std::function<void()> describe) {
  const bool head = exchange->method() == "HEAD";
  // Whole frames are read, however short the range is.
  const std::uint64_t bytes = head ? 0 : entry->object->size();
  files::Transfer transfer{.buffers = net::ReserveIn(exchange->memory())};
  if (bytes > (entry->bucket.confined_to().empty() ? files::kInlineBytesMax : 0)) {
    COT_CO_ASSIGN(transfer,
                  co_await service->AdmitTransfer(exchange->memory(), entry->bucket.redundancy(),
                                                  bytes, entry->object->ByteSizeLong()));
  } else if (!transfer.buffers.TryAdmit(bytes)) {
    COT_CO_TRY(co_await service->Reserve(&transfer.buffers, bytes));
  }
  files::ObjectReader reader(*service, *entry->object, range.offset, head ? 0 : range.length);
  COT_CO_ASSIGN(std::string first, co_await reader.Next());
  describe();
  COT_CO_TRY(co_await exchange->Begin(status, range.length, std::move(first)));
  for (;;) {
    COT_CO_ASSIGN(std::string piece, co_await reader.Next());
    if (piece.empty()) co_return files::FileStatus();
    COT_CO_TRY(co_await exchange->Write(std::move(piece)));
    // Neither a cached file nor a fast client suspends this.
    co_await runtime::Yield(service->world().executor());
  }
}

files::FileError RefusalOf(const Error& refusal) {
  const bool busy =
      refusal.code == ErrorCode::kTooManyClients || refusal.code == ErrorCode::kOverloaded;
  return {busy ? files::kSlowDown : files::kAccessDenied, Describe(refusal)};
}

std::string RequestUrl(net::HttpExchange& exchange) {
  return fmt::format("{}://{}{}", exchange.stream().encrypted() ? "https" : "http",
                     exchange.Header("host").value_or(""), exchange.path());
}

runtime::Task<files::FileResult<std::size_t>> ReadUpload(net::HttpExchange* exchange,
                                                         std::span<char> into) {
  const Result<std::size_t> read = co_await exchange->Read(into);
  if (read) co_return *read;
  if (read.error().code == ErrorCode::kTimedOut)
    co_return files::Refuse({"RequestTimeout"}, "No part of the body arrived for 60 seconds.");
  co_return files::Refuse(files::kIncompleteBody, "The body of the request ended early.");
}

}  // namespace coterie::door
