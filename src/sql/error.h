#pragma once

#include <string_view>

#include "runtime/task.h"
#include "sql/types/error.h"  // A statement fails in the same terms as a value.

namespace coterie::sql {

/// XX000: a bug in the SQL layer. It ends the statement, and the protocol front end logs it.
SqlError InternalError(std::string_view what);
/// The same for the exception that is being handled.
SqlError CaughtError();

}  // namespace coterie::sql

namespace coterie::runtime::internal {

/// A coroutine that returns SqlResult turns an exception (a Datum read as the wrong type, a failed
/// cast) into XX000, which then unwinds the statement like any other error. Other coroutines abort
/// the process instead; a statement has no replicated state to damage before it commits.
template <class T>
struct Promise<sql::SqlResult<T>> : ValuePromise<sql::SqlResult<T>> {
  [[gnu::cold, gnu::noinline]] void unhandled_exception() noexcept {
    this->Reset();
    this->return_value(std::unexpected(sql::CaughtError()));
  }
};

}  // namespace coterie::runtime::internal
