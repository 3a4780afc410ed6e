#pragma once

#include <array>
#include <cstddef>
#include <new>
#include <utility>

namespace coterie::runtime {

/// Storage for small arrays that are freed and allocated again by the thousand, which is more than
/// the allocator's thread cache holds. Each thread keeps up to `kUnitsMax` freed units of
/// `kUnitBytes`, by the length of their arrays. Storage may be freed on any thread.
template <std::size_t kUnitBytes, std::size_t kUnitsMax>
class FreeLists {
 public:
  static void* Allocate(std::size_t units) {
    if (units <= kLengthMax) {
      Lists& lists = OfThread();
      if (Link* const link = lists.by_length[units]) {
        lists.by_length[units] = link->next;
        lists.room += units;
        return link;
      }
      if (lists.room < units && !lists.closed) Reset();
    }
    return ::operator new(units * kUnitBytes);
  }

  /// Requires: `units` is what the storage was allocated for.
  static void Free(void* storage, std::size_t units) noexcept {
    Lists& lists = OfThread();
    if (units == 0 || units > kLengthMax || units > lists.room) {
      ::operator delete(storage);
      return;
    }
    lists.room -= units;
    lists.by_length[units] = new (storage) Link{lists.by_length[units]};
  }

 private:
  static constexpr std::size_t kLengthMax = 64;

  struct Link {
    Link* next;
  };
  static_assert(kUnitBytes >= sizeof(Link));

  /// It has no destructor, so storage may still be freed while its thread ends.
  struct Lists {
    std::array<Link*, kLengthMax + 1> by_length;
    std::size_t room;  ///< for so many more units; 0 before the thread's first allocation
    bool closed;
  };
  struct Closer {
    ~Closer() {
      Empty();
      OfThread().room = 0;
      OfThread().closed = true;
    }
  };

  static Lists& OfThread() {
    static constinit thread_local Lists lists{};
    return lists;
  }

  static void Empty() {
    for (Link*& first : OfThread().by_length) {
      while (first != nullptr) ::operator delete(std::exchange(first, first->next));
    }
  }

  /// Lengths that were used earlier must not keep out those that are used now.
  static void Reset() {
    static thread_local const Closer closer;
    Empty();
    OfThread().room = kUnitsMax;
  }
};

}  // namespace coterie::runtime
