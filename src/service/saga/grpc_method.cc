#include "service/saga/grpc_method.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <utility>

#include "security/base64.h"

namespace coterie::node {

namespace protobuf = google::protobuf;

namespace {
std::unexpected<Error> Unfit(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

/// Without one the pool writes to stderr.
struct FirstError final : protobuf::DescriptorPool::ErrorCollector {
  void AddError(const std::string& file, const std::string&, const protobuf::Message*,
                ErrorLocation, const std::string& message) override {
    if (text.empty()) text = file + ": " + message;
  }
  std::string text;
};
}  // namespace

Result<std::unique_ptr<GrpcMethod>> GrpcMethod::Find(std::string_view protoset,
                                                     std::string_view path) {
  const auto bytes = security::FromBase64(protoset);
  protobuf::FileDescriptorSet files;
  if (!bytes || !files.ParseFromString(*bytes)) {
    return Unfit("'protoset' is what `protoc --include_imports -o` writes, in base64.");
  }
  auto found = std::make_unique<GrpcMethod>();
  found->pool_ = std::make_shared<protobuf::DescriptorPool>();
  for (const protobuf::FileDescriptorProto& file : files.file()) {
    FirstError error;
    if (found->pool_->BuildFileCollectingErrors(file, &error) == nullptr) return Unfit(error.text);
  }
  std::string name(path.substr(std::min<std::size_t>(path.size(), 1)));
  std::ranges::replace(name, '/', '.');
  const protobuf::MethodDescriptor* const method = found->pool_->FindMethodByName(name);
  if (method == nullptr || method->client_streaming() || method->server_streaming()) {
    return Unfit(fmt::format("'protoset' has no unary method {:.200}.", path));
  }
  found->method_ = method;
  return found;
}

Result<std::string> GrpcMethod::RequestOf(const std::string& json) const {
  protobuf::DynamicMessageFactory factory(pool_.get());
  const std::unique_ptr<protobuf::Message> message(
      factory.GetPrototype(method_->input_type())->New());
  const auto read = protobuf::util::JsonStringToMessage(json, message.get());
  if (!read.ok()) return Unfit(read.ToString());
  return message->SerializeAsString();
}

Result<std::string> GrpcMethod::JsonOfAnswer(const std::string& bytes) const {
  protobuf::DynamicMessageFactory factory(pool_.get());
  const std::unique_ptr<protobuf::Message> message(
      factory.GetPrototype(method_->output_type())->New());
  protobuf::util::JsonPrintOptions options;
  options.always_print_primitive_fields = true;
  options.preserve_proto_field_names = true;
  std::string json;
  if (!message->ParseFromString(bytes) ||
      !protobuf::util::MessageToJsonString(*message, &json, options).ok()) {
    return Unfit("The answer is no " + method_->output_type()->full_name());
  }
  return json;
}

}  // namespace coterie::node
