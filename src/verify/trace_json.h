#pragma once

#include <memory>
#include <string_view>
#include "base/status.h"
#include "check/trace.h"
#include "json/writer.h"

namespace coterie::verify {

/// Members that have their default values are left out.
json::Object CallJson(const check::Call& call);

/// The inverse of CallJson. It reuses its buffers from one call to the next.
class CallParser {
 public:
  CallParser();
  ~CallParser();

  /// An unknown member is an error, because a misspelled one would change the verdict. Error
  /// kInvalidArgument.
  Result<check::Call> Parse(std::string_view text);

 private:
  struct Buffers;
  std::unique_ptr<Buffers> buffers_;
};

}  // namespace coterie::verify
