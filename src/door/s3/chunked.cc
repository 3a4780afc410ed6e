#include <fmt/format.h>
#include <cstring>

#include "base/coding.h"
#include "base/text.h"
#include "base/user_text.h"
#include "door/s3/chunked.h"
#include "security/aws_signature.h"
#include "security/scram.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kChunkLineBytesMax = 1024;
constexpr std::size_t kTrailerLinesMax = 16;

std::unexpected<files::FileError> BadChunk() {
  return files::Refuse(files::kIncompleteBody,
                       "The chunks of the body are malformed or incomplete.");
}

}  // namespace

files::FileResult<std::size_t> ChunkedDecoder::Decode(std::span<char> bytes) {
  std::size_t decoded = 0;
  for (std::string_view rest(bytes.data(), bytes.size()); !rest.empty();) {
    if (left_ > 0) {
      const std::string_view data = rest.substr(0, left_);
      if (chain_) hash_.Update(data);
      std::memmove(bytes.data() + decoded, data.data(), data.size());
      decoded += data.size();
      left_ -= data.size();
      rest.remove_prefix(data.size());
      continue;
    }
    const bool complete = rest.contains('\n');
    line_ += text::Cut(rest, '\n');
    if (line_.size() > kChunkLineBytesMax) return BadChunk();
    if (complete) COT_TRY(TakeLine(std::exchange(line_, "")));
  }
  return decoded;
}

files::FileStatus ChunkedDecoder::TakeLine(std::string_view line) {
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (state_ == State::kData) {
    state_ = State::kSize;
    return line.empty() ? EndChunk() : BadChunk();
  }
  if (state_ == State::kTrailers) {
    if (++trailer_lines_ > kTrailerLinesMax) return BadChunk();
    const std::string name = user_text::Lowercase(text::Cut(line, ':'));
    if (!name.empty())
      (name == "x-amz-trailer-signature" ? signature_ : trailers_[name]) = user_text::Trimmed(line);
    return {};
  }
  const auto size = text::ParseUnsigned(text::Cut(line, ';'), 16);
  if (!size) return BadChunk();
  text::Cut(line, '=');
  signature_ = line;
  left_ = *size;
  state_ = left_ > 0 ? State::kData : State::kTrailers;
  return left_ > 0 ? files::FileStatus() : EndChunk();
}

files::FileStatus ChunkedDecoder::EndChunk() {
  if (!chain_) return {};
  return Verify("PAYLOAD", security::Sha256("") + '\n' +
                               Hex(std::exchange(hash_, files::Checksum("sha256")).Finish()));
}

files::FileStatus ChunkedDecoder::Verify(std::string_view kind, std::string_view hashes) {
  if (!chain_) return {};
  chain_->previous = Hex(
      security::Sign(chain_->key, fmt::format("AWS4-HMAC-SHA256-{}\n{}\n{}\n{}", kind,
                                              chain_->date_and_scope, chain_->previous, hashes)));
  if (security::SameBytes(chain_->previous, signature_)) return {};
  return files::Refuse({"SignatureDoesNotMatch", 403}, "The signature of a chunk does not match.");
}

files::FileResult<std::map<std::string, std::string>> ChunkedDecoder::Finish() {
  if (state_ != State::kTrailers) return BadChunk();
  COT_TRY(TakeLine(line_));
  std::string canonical;
  for (const auto& [name, value] : trailers_) canonical += fmt::format("{}:{}\n", name, value);
  if (!canonical.empty()) COT_TRY(Verify("TRAILER", security::Sha256(canonical)));
  return trailers_;
}

}  // namespace coterie::door::s3
