#pragma once

#include <span>
#include <string>

#include "door/common/file_door.h"

namespace coterie::door::webhdfs {

using namespace files;

struct Request {
  Service* service;
  net::HttpExchange& http;
  Caller caller;
  net::QueryParameters query{};  ///< with names in lower case
  std::string bucket{};          ///< "": the root, which holds the tree buckets
  std::string key{};
};

/// Is ignored if the operation has responded by itself.
struct Reply {
  std::string json{};
  int status = 200;
};
using AsyncReply = Task<FileResult<Reply>>;

struct Operation {
  std::string_view name;
  std::string_view method;
  AsyncReply (*run)(Request*);
};
std::span<const Operation> Operations();

/// The bucket and the key of an absolute path.
std::pair<std::string, std::string> SplitPath(std::string_view path);

inline constexpr Code kEndOfFile{"EndOfFile"};

}  // namespace coterie::door::webhdfs
