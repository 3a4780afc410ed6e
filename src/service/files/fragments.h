#pragma once

#include <memory>
#include <string>

#include "service/files/service.h"

// Fragments on their way between nodes. README.md has the protocol.
namespace coterie::files {

/// A request for all frames of one fragment.
FragmentRequest RequestFor(const Service& service, std::string chunk_id, const Chunk& chunk,
                           const Fragment& fragment);
/// Of the request's first fragment.
chunks::FragmentName NameOf(const FragmentRequest& request);

/// Writes the same frames to all fragments of a request: to this node's if it is the first, and to
/// the next node, which does the same. A fragment that fails is left out from then on.
class Pipeline {
 public:
  Pipeline(Service& service, FragmentRequest request)
      : service_(&service), rest_(std::move(request)) {}
  Task<void> Open();
  /// `frame` has its checksums.
  Task<void> Append(std::string frame);
  /// Returns one bit, by its index, for each fragment that is durable.
  Task<std::uint32_t> Seal();
  bool failed() const { return file_ == nullptr && next_ == nullptr; }

 private:
  Service* service_;
  FragmentRequest rest_;
  std::uint32_t local_index_ = 0;
  std::unique_ptr<chunks::FragmentFile> file_;
  std::unique_ptr<net::TimedStream> next_;
};

/// Reads the frames of a request in order, from this node or another.
class FragmentReader {
 public:
  FragmentReader(Service& service, FragmentRequest request)
      : service_(&service), rest_(std::move(request)) {}
  std::uint32_t position() const { return rest_.first_frame(); }
  /// An intact frame, with its checksums. After an error the reader is of no use.
  Task<Result<std::string>> Next();

 private:
  Service* service_;
  FragmentRequest rest_;
  std::unique_ptr<chunks::FragmentFile> file_;
  std::unique_ptr<net::TimedStream> connection_;
};

/// Has the fragment's node check those frames, without sending them.
Task<Status> VerifyFragment(Service* service, FragmentRequest request);

// The two ends of a connection.
Task<Status> SendRequest(net::TimedStream* connection, const FragmentRequest* request);
Task<void> ServeFragments(Service* service, std::unique_ptr<runtime::Stream> stream);

}  // namespace coterie::files
