#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"

namespace google::protobuf {
class DescriptorPool;
class MethodDescriptor;
}  // namespace google::protobuf

namespace coterie::node {

/// A unary method of gRPC, with its messages as JSON [proto3's mapping]. Errors of all:
/// kInvalidArgument, which says what is wrong.
class GrpcMethod {
 public:
  /// `protoset`: a FileDescriptorSet in base64, with all that it imports. `path`:
  /// "/package.Service/Method".
  static Result<std::unique_ptr<GrpcMethod>> Find(std::string_view protoset, std::string_view path);

  Result<std::string> RequestOf(const std::string& json) const;
  /// With all fields, by the names that they were declared with: later steps may ask for any.
  Result<std::string> JsonOfAnswer(const std::string& message) const;

 private:
  std::shared_ptr<google::protobuf::DescriptorPool> pool_;
  const google::protobuf::MethodDescriptor* method_ = nullptr;
};

}  // namespace coterie::node
