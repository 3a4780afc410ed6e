#include "door/s3/form.h"

#include <fmt/format.h>

#include "base/text.h"
#include "base/user_text.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kBoundaryBytesMax = 200;

/// A parameter of a header such as `form-data; name="key"`. Browsers write a quote in it as %22.
std::string_view HeaderParameter(std::string_view header, std::string_view wanted) {
  text::Cut(header, ';');
  while (!header.empty()) {
    const std::string name = user_text::Lowercase(user_text::Trimmed(text::Cut(header, '=')));
    const bool quoted = header.starts_with('"');
    if (quoted) header.remove_prefix(1);
    const std::string_view value = text::Cut(header, quoted ? '"' : ';');
    if (name == wanted) return quoted ? value : user_text::Trimmed(value);
    if (quoted) text::Cut(header, ';');
  }
  return {};
}

std::string_view DispositionOf(std::string_view headers) {
  while (!headers.empty()) {
    std::string_view line = text::Cut(headers, '\n');
    if (user_text::Lowercase(text::Cut(line, ':')) == "content-disposition") return line;
  }
  return {};
}

}  // namespace

FileResult<std::string> FormDelimiter(std::string_view content_type) {
  const std::string_view boundary = HeaderParameter(content_type, "boundary");
  if (!user_text::Lowercase(content_type).starts_with("multipart/form-data") || boundary.empty() ||
      boundary.size() > kBoundaryBytesMax) {
    return Refuse(kPreconditionFailed, "A POST to a bucket must be of type multipart/form-data.");
  }
  return fmt::format("\r\n--{}", boundary);
}

FileResult<std::optional<FormHead>> ParseFormHead(std::string_view body,
                                                  std::string_view delimiter) {
  constexpr std::string_view kEmptyLine = "\r\n\r\n";
  body = body.substr(0, kFormHeadBytesMax);
  FormHead head;
  for (std::size_t at = body.find(delimiter); at != body.npos;) {
    at += delimiter.size();
    if (body.substr(at).starts_with("--"))
      return Refuse(kInvalidArgument, "The form has no field 'file'.");
    const std::size_t headers_end = body.find(kEmptyLine, at);
    if (headers_end == body.npos) break;
    const std::string_view disposition = DispositionOf(body.substr(at, headers_end - at));
    const std::string name = user_text::Lowercase(HeaderParameter(disposition, "name"));
    head.bytes = headers_end + kEmptyLine.size();
    if (name == "file") {
      const std::string_view path = HeaderParameter(disposition, "filename");
      head.filename = path.substr(path.find_last_of("/\\") + 1);
      return head;
    }
    // The name becomes that of a header in responses.
    if (name.starts_with("x-amz-") && text::PercentEncode(name) != name)
      return Refuse(kInvalidArgument, "The name of a field is not valid in a header.");
    at = body.find(delimiter, head.bytes);
    if (at != body.npos &&
        !head.fields.emplace(name, body.substr(head.bytes, at - head.bytes)).second)
      return Refuse(kInvalidArgument, fmt::format("The form has the field '{}' twice.", name));
  }
  if (body.size() < kFormHeadBytesMax) return std::nullopt;
  return Refuse({"MaxPostPreDataLengthExceededError"}, "The fields before the file exceed 32 KiB.");
}

}  // namespace coterie::door::s3
