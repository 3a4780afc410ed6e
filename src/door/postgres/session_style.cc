#include "door/postgres/session_style.h"

#include "sql/serve/sql_session.h"
#include "sql/state/context.h"

namespace coterie::door::postgres {

std::shared_ptr<const sql::TextStyle> StyleOf(sql::Session& session) {
  const auto context = static_cast<sql::SqlSession&>(session).state().MakeContext();
  return {context, &context->call.style};
}

}  // namespace coterie::door::postgres
