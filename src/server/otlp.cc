#include "server/otlp.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "base/coding.h"
#include "base/contains.h"
#include "base/text.h"
#include "base/user_text.h"
#include "coterie/otlp.pb.h"

namespace coterie::server {
namespace {

constexpr int kOtlpStatusError = 2;
constexpr std::string_view kExporterOwnHeaders[] = {
    "connection", "content-encoding", "content-length", "content-type", "transfer-encoding"};

void EncodeAttributes(const OtlpResource& attributes,
                      google::protobuf::RepeatedPtrField<otlp::Attribute>& out) {
  for (const auto& [key, value] : attributes) {
    otlp::Attribute& attribute = *out.Add();
    attribute.set_key(std::string(key));
    if (const auto* const text = std::get_if<std::string>(&value)) {
      attribute.mutable_value()->set_text(*text);
    } else {
      attribute.mutable_value()->set_number(std::get<std::int64_t>(value));
    }
  }
}

void EncodeSpan(const runtime::SpanRecord& span, Duration to_unix, otlp::Span& out) {
  const auto unix_ns = [to_unix](Instant at) {
    return static_cast<std::uint64_t>((at.time_since_epoch() + to_unix).count());
  };
  PutBigEndian64(*out.mutable_trace_id(), span.context.trace_high);
  PutBigEndian64(*out.mutable_trace_id(), span.context.trace_low);
  PutBigEndian64(*out.mutable_span_id(), span.context.span);
  if (span.parent != 0) PutBigEndian64(*out.mutable_parent_span_id(), span.parent);
  out.set_name(span.name);
  out.set_kind(static_cast<int>(span.kind));
  out.set_start_unix_ns(unix_ns(span.start));
  out.set_end_unix_ns(unix_ns(span.end));
  EncodeAttributes(span.attributes, *out.mutable_attributes());
  if (span.error.empty()) return;
  out.mutable_status()->set_code(kOtlpStatusError);
  out.mutable_status()->set_message(span.error);
}

}  // namespace

std::string EncodeOtlpRequest(const OtlpResource& resource,
                              std::span<const std::unique_ptr<runtime::SpanRecord>> spans,
                              Duration to_unix) {
  otlp::ExportRequest request;
  otlp::ResourceSpans& of_node = *request.add_resource_spans();
  EncodeAttributes(resource, *of_node.mutable_resource()->mutable_attributes());
  otlp::ScopeSpans& scope = *of_node.add_scope_spans();
  scope.mutable_scope()->set_name("coterie");
  for (const auto& span : spans) EncodeSpan(*span, to_unix, *scope.add_spans());
  return request.SerializeAsString();
}

std::uint64_t RejectedSpansOf(const std::string& response) {
  otlp::ExportResponse parsed;
  if (!parsed.ParseFromString(response)) return 0;
  const std::int64_t rejected = parsed.partial_success().rejected_spans();
  return static_cast<std::uint64_t>(std::max<std::int64_t>(rejected, 0));
}

Result<net::Headers> ParseOtlpHeaders(std::string_view text) {
  net::Headers headers;
  for (int number = 1; !text.empty(); ++number) {
    std::string_view line = text::Cut(text, '\n');
    if (line.ends_with('\r')) line.remove_suffix(1);
    line = user_text::Trimmed(line);
    if (line.empty() || line.starts_with('#')) continue;
    const bool printable = std::ranges::all_of(line, [](char c) { return c >= ' ' && c <= '~'; });
    std::string name = user_text::Lowercase(text::Cut(line, ':'));
    const std::string_view value = user_text::Trimmed(line);
    if (!printable || name.empty() || value.empty() ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) {
      return Fail(ErrorCode::kInvalidConfig,
                  fmt::format("line {} is not of the form 'Name: value'", number));
    }
    if (RangeContains(kExporterOwnHeaders, name)) {
      return Fail(ErrorCode::kInvalidConfig,
                  fmt::format("line {} has a header that the node sets itself", number));
    }
    headers.emplace_back(std::move(name), value);
  }
  return headers;
}

}  // namespace coterie::server
