// The part of Tokenizer that finds host names, URLs, email addresses and file paths.
#include <algorithm>

#include "sql/types/search/characters.h"
#include "sql/types/search/tokenizer.h"

namespace coterie::sql::fts {

namespace {

bool IsInHostLabel(char c) { return ascii::IsLetter(c) || ascii::IsDigit(c); }
bool BeginsFileName(char c) { return IsInHostLabel(c) || c == '_'; }
bool IsInFileName(char c) { return BeginsFileName(c) || c == '-'; }

/// [RFC 3986 §2]
bool IsInUrlPath(char c) {
  return c > ' ' && c <= '~' && !std::string_view("\"<>\\^`{|}").contains(c);
}

}  // namespace

Tokenizer::Labels Tokenizer::LabelsAt(std::size_t at) const {
  Labels out{.end = Skip(at, IsInHostLabel)};
  while (out.end > at && std::string_view(".-_").contains(Peek(out.end)) &&
         IsInHostLabel(Peek(out.end + 1))) {
    const std::size_t begin = out.end + 1, letters_end = Skip(begin, ascii::IsLetter);
    out.end = Skip(letters_end, IsInHostLabel);
    if (text_[begin - 1] == '.' && out.end == letters_end && out.end - begin >= 2) {
      out.domain_begin = begin;
      out.domain_end = out.end;
    }
  }
  return out;
}

/// With the port, if there is one.
std::size_t Tokenizer::HostEnd(const Labels& labels) const {
  const std::size_t end = labels.domain_end;
  const bool has_port = Peek(end) == ':' && ascii::IsDigit(Peek(end + 1));
  return has_port ? Skip(end + 1, ascii::IsDigit) : end;
}

Tokenizer::Extent Tokenizer::ScanAddress() {
  if (!IsInHostLabel(text_[at_])) return {};
  if (at_ >= labels_.end) labels_ = LabelsAt(at_);
  if (Peek(labels_.end) == '@') {
    if (const Extent email = ScanEmailHost(labels_.end)) return email;
  }
  if (labels_.domain_begin <= at_) return {};
  const std::size_t end = HostEnd(labels_);
  if (Peek(end) != '/' || !IsInUrlPath(Peek(end + 1))) return {TokenType::kHost, end};
  url_host_end_ = end;
  return {TokenType::kUrl, Skip(end, IsInUrlPath)};
}

// What follows the '@' must be a host name that does not itself begin an email address. In a series
// of host names joined by '@', that holds for the last one, the third last, and so on.
Tokenizer::Extent Tokenizer::ScanEmailHost(std::size_t sign) {
  if (sign >= hosts_end_) {
    hosts_left_ = 0;
    hosts_counted_ = sign;
    for (std::size_t at = sign; Peek(at) == '@'; ++hosts_left_) {
      const Labels host = LabelsAt(at + 1);
      const std::size_t digits_end = Skip(at + 1, ascii::IsDigit);
      const bool is_number = digits_end > at + 1 && ExponentEnd(digits_end) != 0;
      hosts_end_ = at + 1;
      if (host.domain_end == 0 || is_number) break;
      at = host.end;
    }
  }
  for (; hosts_counted_ < sign; ++hosts_counted_) {
    if (text_[hosts_counted_] == '@') --hosts_left_;
  }
  if (hosts_left_ % 2 == 0) return {};
  return {TokenType::kEmail, HostEnd(LabelsAt(sign + 1))};
}

/// The longest path whose next segment begins at `at`. A segment is a name, which may begin with a
/// dot or a tilde; or ".."; or, unless it is the last, "." or "~".
Tokenizer::Extent Tokenizer::ScanPath(std::size_t at) {
  std::size_t end = 0;
  while (at == 0 || at > no_path_until_ || text_[at - 1] != '/') {
    std::size_t next = at;
    if (Peek(at) == '.' && Peek(at + 1) == '.') {
      next += 2;
      if (next == text_.size() || text_[next] == '/' || CharacterAt(text_, next).is_space())
        end = next;
    } else {
      if (Peek(at) == '.' || Peek(at) == '~') ++next;
      for (std::size_t name = next; BeginsFileName(Peek(name)); name = next + 1) {
        end = next = Skip(name, IsInFileName);
        if (Peek(next) != '.') break;
      }
    }
    if (next == at || Peek(next) != '/') break;
    at = next + 1;
  }
  no_path_until_ = std::max(no_path_until_, at);
  return {TokenType::kFile, end};
}

}  // namespace coterie::sql::fts
