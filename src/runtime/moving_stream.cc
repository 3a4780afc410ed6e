#include "runtime/moving_stream.h"

#include <utility>

#include "runtime/world.h"

namespace coterie::runtime {

namespace {
/// One whose next reactor is the one that it is on.
class StayingStream final : public MovingStream {
 public:
  explicit StayingStream(std::unique_ptr<Stream> stream) : stream_(std::move(stream)) {}
  Result<std::unique_ptr<Stream>> Arrive(World&) override { return std::move(stream_); }

 private:
  std::unique_ptr<Stream> stream_;
};

class WrappedOnArrival final : public MovingStream {
 public:
  WrappedOnArrival(std::unique_ptr<MovingStream> inner, Wrap wrap)
      : inner_(std::move(inner)), wrap_(std::move(wrap)) {}
  Result<std::unique_ptr<Stream>> Arrive(World& world) override {
    COT_ASSIGN(std::unique_ptr<Stream> stream, inner_->Arrive(world));
    return wrap_(std::move(stream), world);
  }

 private:
  std::unique_ptr<MovingStream> inner_;
  Wrap wrap_;
};
}  // namespace

std::unique_ptr<MovingStream> DepartInner(Stream& inner) {
  auto* const movable = dynamic_cast<MovableStream*>(&inner);
  return movable == nullptr ? nullptr : movable->Depart();
}

std::unique_ptr<MovingStream> WrapOnArrival(std::unique_ptr<MovingStream> inner, Wrap wrap) {
  if (inner == nullptr) return nullptr;
  return std::make_unique<WrappedOnArrival>(std::move(inner), std::move(wrap));
}

std::unique_ptr<MovingStream> Depart(std::unique_ptr<Stream>* stream, const World& from,
                                     const World& to) {
  if (&from == &to) return std::make_unique<StayingStream>(std::move(*stream));
  std::unique_ptr<MovingStream> moving = DepartInner(**stream);
  if (moving != nullptr) stream->reset();
  return moving;
}

}  // namespace coterie::runtime
