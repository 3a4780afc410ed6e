#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "model/files/checksum.h"
#include "model/files/error.h"

namespace coterie::door::s3 {

/// Each chunk's signature covers that of the one before it, starting with the request's.
struct SignatureChain {
  std::string key;
  std::string date_and_scope;  ///< on two lines
  std::string previous;
};

/// Decodes the `aws-chunked` content encoding. Errors: IncompleteBody, SignatureDoesNotMatch.
class ChunkedDecoder {
 public:
  /// Without `chain`, signatures are not checked.
  explicit ChunkedDecoder(std::optional<SignatureChain> chain) : chain_(std::move(chain)) {}
  /// Moves the payload in the next bytes to their front, and returns its size.
  files::FileResult<std::size_t> Decode(std::span<char> bytes);
  /// Returns the trailing headers. Once, at the end of the body.
  files::FileResult<std::map<std::string, std::string>> Finish();

 private:
  enum class State : std::uint8_t { kSize, kData, kTrailers };
  files::FileStatus TakeLine(std::string_view line);
  files::FileStatus EndChunk();
  files::FileStatus Verify(std::string_view kind, std::string_view hashes);

  std::optional<SignatureChain> chain_;
  State state_ = State::kSize;
  std::string line_;
  std::uint64_t left_ = 0;
  std::string signature_;
  files::Checksum hash_{"sha256"};
  std::map<std::string, std::string> trailers_;
  std::size_t trailer_lines_ = 0;
};

}  // namespace coterie::door::s3
