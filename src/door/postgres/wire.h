#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "door/common/input_buffer.h"
#include "door/common/outbox.h"
#include "door/postgres/limits.h"
#include "door/postgres/messages.h"
#include "runtime/memory_budget.h"
#include "runtime/network.h"
#include "runtime/world.h"
#include "sql/error.h"

namespace coterie::door::postgres {

/// One client's connection as messages. `for (;;) { m = Take(); if (!m) more = co_await Fill(); }`.
class Wire {
 public:
  /// All but the stream outlive it.
  Wire(runtime::World& world, std::unique_ptr<runtime::Stream> stream,
       const PostgresDoorLimits& limits);
  Wire(const Wire&) = delete;

  /// The next message, if it has come: valid until Fill or the next Take. nullopt: more is needed,
  /// or there is a problem.
  std::optional<Message> Take();
  /// The start-up packet behind its length, in the same way.
  std::optional<std::string_view> TakeStartUp();
  /// Waits until more has come. False: the client has ended, or there is a problem.
  runtime::Task<bool> Fill();
  /// What came is no message: 08P01. It ends the connection.
  const std::optional<sql::SqlError>& problem() const { return problem_; }

  /// Of the connection and its session.
  const runtime::MemoryAccount& account() const { return account_; }
  /// Until then they are passed over, so that only a client that has logged in reserves much.
  void AcceptLargeMessages() { accepts_large_ = true; }
  /// Why the last message was Message::refused.
  const sql::SqlError& refusal() const { return refusal_; }

  Outbox& out() { return out_; }
  runtime::Stream& stream() { return *stream_; }
  /// Whether the next message has begun to come, and is of that type.
  bool IsNext(char type) const { return input_.unread().substr(taken_).starts_with(type); }
  /// Whether nothing has come that was not taken.
  bool empty() const { return input_.unread().size() == taken_ && passing_over_ == 0; }

  /// Has a client that goes on sending see what it was told last: it is read until it ends, for a
  /// while.
  runtime::Task<void> LetRead();

 private:
  std::optional<Message> PassOver();
  void BeginPassingOver(bool refused);
  /// Waits for the memory of a large message, or has it passed over.
  runtime::Task<void> AdmitMessage();

  runtime::World& world_;
  const PostgresDoorLimits& limits_;
  const runtime::MemoryAccount account_;
  const std::unique_ptr<runtime::Stream> stream_;
  InputBuffer input_;
  runtime::Reservation memory_{account_};  // of the message that is arriving or was taken last
  std::optional<runtime::ClientWait> incomplete_;
  enum class Admission : std::uint8_t { kNone, kWanted, kGranted } admission_ = Admission::kNone;
  bool accepts_large_ = false;
  bool refuses_ = false;  // the message that is passed over
  sql::SqlError refusal_;
  std::size_t taken_ = 0;   // bytes of the message that was taken last
  std::size_t wanted_ = 0;  // bytes that the next one has
  std::size_t passing_over_ = 0;
  char passed_over_ = '\0';  // its type
  std::optional<sql::SqlError> problem_;
  Outbox out_;
};

}  // namespace coterie::door::postgres
