#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "sql/session.h"
#include "sql/types/type.h"

namespace coterie::door::postgres {

/// What of a session texts of values depend on. It is asked when a value needs that, once for each
/// statement: each may change it.
class ClientStyle {
 public:
  /// Of that session, as of now; it stays as it is.
  using Of = std::function<std::shared_ptr<const sql::TextStyle>(sql::Session& session)>;

  /// The session outlives it. `of` empty: PostgreSQL's defaults.
  ClientStyle(Of of, sql::Session& session) : of_(std::move(of)), session_(session) {}
  ClientStyle(const ClientStyle&) = delete;

  void BeginStatement() { style_.reset(); }
  /// For values of `type`. Valid until BeginStatement.
  const sql::TextStyle& For(sql::Oid type);
  /// Null: UTF-8.
  const sql::Encoding* encoding() const { return session_.ClientEncoding(); }

 private:
  const Of of_;
  sql::Session& session_;
  std::shared_ptr<const sql::TextStyle> style_;
};

}  // namespace coterie::door::postgres
