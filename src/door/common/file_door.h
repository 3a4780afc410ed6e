#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "door/common/door.h"
#include "net/http_exchange.h"
#include "service/files/caller.h"

// What the front ends of file storage share.
namespace coterie::door {

/// Is called once on each reactor.
using NewFileHandler = net::StreamingHttpServer::Handler (*)(files::Service&, node::AccessControl&);
std::unique_ptr<Door> NewFileDoor(const Host& host, std::string_view protocol,
                                  NewFileHandler new_handler);

/// The error for a client that the server does not serve.
files::FileError RefusalOf(const Error& refusal);

struct ByteRange {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
};
/// Responds with a range of the entry's object. `describe` adds the response's headers, and is
/// called once the first bytes have been read, so that an earlier error can still be reported.
runtime::Task<files::FileStatus> SendObject(files::Service* service, net::HttpExchange* exchange,
                                            const files::Entry* entry, ByteRange range, int status,
                                            std::function<void()> describe);

/// The request's own URL without its query, such as "https://store.example:9000/bucket/key".
std::string RequestUrl(net::HttpExchange& exchange);

/// Reads some of a request's body. Errors: IncompleteBody, RequestTimeout.
runtime::Task<files::FileResult<std::size_t>> ReadUpload(net::HttpExchange* exchange,
                                                         std::span<char> into);

}  // namespace coterie::door
