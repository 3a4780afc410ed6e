#pragma once

#include <functional>
#include <memory>

#include "runtime/network.h"

namespace coterie::runtime {

class World;

/// A connected stream on its way from one reactor to another, and on neither. Destroying it closes
/// the stream.
class MovingStream {
 public:
  virtual ~MovingStream() = default;
  /// The stream again, on the reactor that calls this, which is `world`'s. Once. Errors: kIo,
  /// kNoDescriptors; then it is closed.
  virtual Result<std::unique_ptr<Stream>> Arrive(World& world) = 0;
};

/// A stream that need not stay on the reactor on which it was opened.
class MovableStream : public Stream {
 public:
  /// Takes the connection out of this stream, on which nothing is under way. Null: it cannot
  /// move, and is as it was.
  virtual std::unique_ptr<MovingStream> Depart() = 0;
};

/// Takes `*stream` away from `from`'s reactor, which calls this, to go on on `to`'s. Nothing is
/// under way on it. Null: it cannot move, and is as it was.
std::unique_ptr<MovingStream> Depart(std::unique_ptr<Stream>* stream, const World& from,
                                     const World& to);

// For a MovableStream that wraps another stream:

/// As MovableStream::Depart; null also if `inner` is not movable.
std::unique_ptr<MovingStream> DepartInner(Stream& inner);
/// Calls `wrap` on the next reactor, once `inner` has arrived there.
using Wrap = std::move_only_function<std::unique_ptr<Stream>(std::unique_ptr<Stream>, World&)>;
std::unique_ptr<MovingStream> WrapOnArrival(std::unique_ptr<MovingStream> inner, Wrap wrap);

}  // namespace coterie::runtime
