// What comes of a statement: rows, and the data of a COPY either way [PG15 §55.2.6].
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/knob.h"
#include "door/postgres/connection.h"
#include "door/postgres/copy_reader.h"
#include "door/postgres/copy_writer.h"
#include "door/postgres/door_state.h"
#include "door/postgres/errors.h"
#include "sql/state/node_memory.h"
#include "sql/types/encodings/encoding.h"

namespace coterie::door::postgres {

using runtime::Task;

namespace {

/// Rows of a COPY are given to the session together: so many, or those of so many bytes.
constexpr Knob kCopyRows("postgres.copy_rows", 1000);
constexpr Knob kCopyBytes("postgres.copy_bytes", 1u << 20, 16);

constexpr std::string_view kViolation = "08P01";

/// CopyInResponse and CopyOutResponse.
void AppendCopyBegin(std::string& out, char type, const sql::CopyOrder& order) {
  const bool binary = order.format == sql::CopyOrder::Format::kBinary;
  MessageWriter message(out, type);
  message.Byte(binary ? '\1' : '\0').Int16(order.columns.size());
  for (std::size_t i = 0; i < order.columns.size(); ++i) message.Int16(binary ? kBinaryFormat : 0);
}

/// The input that is not stored yet, and its rows. Only a row above a batch's size can be refused.
bool HoldCopyInput(runtime::Reservation& memory, std::size_t input_bytes) {
  constexpr std::size_t kUnrefusedBytes = 4U << 20;
  const std::size_t bytes = 2 * input_bytes;
  if (bytes > std::max(kUnrefusedBytes, memory.bytes()))
    return memory.TryGrow(bytes - memory.bytes());
  memory.Resize(bytes);
  return true;
}

}  // namespace

void Connection::AppendTag(std::string_view tag) {
  MessageWriter message(wire_.out().bytes(), tag.empty() ? 'I' : 'C');
  if (!tag.empty()) message.Text(tag);
}

Task<bool> Connection::GiveWay() {
  co_await runtime::Yield(door_.world.executor());
  if (wire_.out().unsent() > door_.limits.unsent_bytes_max)
    session_->WaitForClient(sql::Session::ClientWait::kWrite);
  bool open = !ended_;
  if (open) open = co_await wire_.out().Drained(door_.limits.unsent_bytes_max);
  session_->WaitForClient(sql::Session::ClientWait::kNone);
  co_return open;
}

Task<Connection::Ran> Connection::Send(OpenPortal* open, std::size_t limit) {
  if (const sql::CopyOrder* const copy = open->portal->copy()) {
    if (const sql::SqlStatus allowed = open->portal->CheckAllowed(); !allowed) {
      Failed(allowed.error());
      co_return Ran::kFailed;
    }
    Task<bool> copying = copy->from_client ? CopyIn(open) : CopyOut(open);
    const bool copied = co_await std::move(copying);
    co_return copied ? Ran::kDone : Ran::kFailed;
  }
  const std::vector<sql::Column>& columns = open->portal->columns();
  std::size_t sent = 0;
  while (!open->ended) {
    auto fetched = co_await open->portal->Fetch(limit == 0 ? 0 : limit - sent);
    if (!fetched) {
      Failed(fetched.error());
      co_return Ran::kFailed;
    }
    // The statement may have been bound again since it was described.
    if (sent == 0) style_->BeginStatement();
    if (!open->rows) open->rows.emplace(columns, open->formats);
    for (const sql::Row& row : fetched->rows) {
      const sql::SqlStatus written = open->rows->Append(wire_.out().bytes(), row, *style_);
      if (written) continue;
      Failed(written.error());
      co_return Ran::kFailed;
    }
    sent += fetched->rows.size();
    if (fetched->done) {
      open->ended = true;
      open->tag = std::move(fetched->tag);
    }
    // Who has asked for so many is not told that there are no more before it asks again.
    if (limit > 0 && sent == limit) co_return Ran::kSuspended;
    if (open->ended) break;
    const bool taken = co_await GiveWay();
    if (taken) continue;
    session_->Fail();
    co_return Ran::kFailed;
  }
  // Rows of this turn alone are counted.
  const bool counts =
      (open->statement->selects || !columns.empty()) && open->tag.starts_with("SELECT ");
  if (counts) open->tag = fmt::format("SELECT {}", sent);
  co_return Ran::kDone;
}

Task<bool> Connection::CopyOut(OpenPortal* open) {
  const sql::CopyOrder& order = *open->portal->copy();
  CopyWriter writer(order, *style_);
  AppendCopyBegin(wire_.out().bytes(), 'H', order);
  if (const sql::SqlStatus begun = writer.Begin(wire_.out().bytes()); !begun) {
    Failed(begun.error());
    co_return false;
  }
  while (!open->ended) {
    auto fetched = co_await open->portal->Fetch(0);
    if (!fetched) {
      Failed(fetched.error());
      co_return false;
    }
    std::string& out = wire_.out().bytes();
    const std::size_t begin = out.size();
    for (const sql::Row& row : fetched->rows) {
      const sql::SqlStatus written = writer.Append(out, row);
      if (written) continue;
      Failed(written.error());
      co_return false;
    }
    // The next Fetch notices a cancellation, unless the statement has ended.
    constexpr std::size_t kMessageHeaderBytes = 5;
    std::ignore = open->portal->CountCopied(out.size() - begin -
                                            (kMessageHeaderBytes * fetched->rows.size()));
    if (fetched->done) {
      open->ended = true;
      open->tag = std::move(fetched->tag);
      break;
    }
    const bool taken = co_await GiveWay();
    if (taken) continue;
    session_->Fail();
    co_return false;
  }
  writer.End(wire_.out().bytes());
  AppendMessage(wire_.out().bytes(), 'c');
  co_return true;
}

Task<std::optional<Message>> Connection::NextOfCopy() {
  for (;;) {
    const std::optional<Message> message = wire_.Take();
    // A client that did not wait for the COPY to begin may have said these already.
    if (message && (message->type == 'H' || message->type == 'S')) continue;
    if (message) co_return message;
    session_->WaitForClient(sql::Session::ClientWait::kRead);
    const bool more = co_await wire_.Fill();
    session_->WaitForClient(sql::Session::ClientWait::kNone);
    if (!more) co_return std::nullopt;
  }
}

Task<bool> Connection::CopyIn(OpenPortal* open) {
  const sql::CopyOrder& order = *open->portal->copy();
  const std::unique_ptr<CopyReader> reader = NewCopyReader(order, *style_);
  AppendCopyBegin(wire_.out().bytes(), 'G', order);
  wire_.out().Release();
  std::ignore = open->portal->CountCopied(0);  // shows its progress
  std::vector<sql::Row> rows;
  std::size_t bytes = 0;  // that `rows` came in
  runtime::Reservation memory(wire_.account());
  for (bool more = true; more;) {
    const std::optional<Message> message = co_await NextOfCopy();
    if (!message) {
      session_->Fail();
      co_return false;
    }
    more = message->type == 'd';
    sql::SqlStatus added = AddToCopy(*message, reader.get());
    if (added) added = open->portal->CountCopied(message->body.size());
    if (!added) {
      Failed(added.error());
      if (added.error().state == kViolation) {
        End({.state = kViolation,
             .message = "terminating connection because protocol synchronization was lost"});
      }
      co_return false;
    }
    bytes += message->body.size();
    if (!HoldCopyInput(memory, std::max(bytes, reader->left()))) {
      Failed(sql::OutOfNodeMemory(memory));
      co_return false;
    }
    for (bool whole = true; whole;) {
      auto row = reader->Next();
      if (!row) {
        Failed(row.error(), reader->where());
        co_return false;
      }
      whole = row->has_value();
      if (whole) rows.push_back(std::move(**row));
      const bool due =
          rows.size() >= kCopyRows.value() || (!whole && (!more || bytes >= kCopyBytes.value()));
      if (!due || rows.empty()) continue;
      const sql::SqlStatus taken = co_await open->portal->Take(std::exchange(rows, {}));
      if (!taken) {
        Failed(taken.error());
        co_return false;
      }
      bytes = 0;
    }
  }
  auto fetched = co_await open->portal->Fetch(0);
  if (!fetched) {
    Failed(fetched.error());
    co_return false;
  }
  open->ended = true;
  open->tag = std::move(fetched->tag);
  co_return true;
}

sql::SqlStatus Connection::AddToCopy(const Message& message, CopyReader* reader) const {
  const std::size_t bytes_max = door_.limits.message_bytes_max;
  if (message.refused) return std::unexpected(wire_.refusal());
  if (message.too_large || reader->left() + message.body.size() > 2 * bytes_max) {
    return sql::Refuse("54000", fmt::format("a row of a COPY has {} bytes at most", bytes_max));
  }
  switch (message.type) {
    case 'd':
      reader->Add(message.body);
      return {};
    case 'c':
      reader->End();
      return {};
    case 'f': {
      FieldReader fields(message.body);
      std::string reason;
      if (const sql::Encoding* const encoding = style_->encoding()) {
        COT_TRY(encoding->Decode(fields.Text(), reason));
      } else {
        reason = fields.Text();
      }
      return sql::Refuse("57014", fmt::format("COPY from stdin failed: {}", reason));
    }
    default:
      return sql::Refuse(kViolation,
                         fmt::format("unexpected message type 0x{:02X} during COPY from "
                                     "stdin",
                                     static_cast<unsigned char>(message.type)));
  }
}

}  // namespace coterie::door::postgres
