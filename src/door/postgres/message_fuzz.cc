#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "door/postgres/errors.h"
#include "door/postgres/parameters.h"
#include "door/postgres/start_up.h"
#include "sql/run/copy/copy_fields.h"
#include "sql/run/copy/copy_lines.h"

// Any bytes as a start-up packet, a Bind and lines of a COPY.
COT_FUZZER(door_postgres_message_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  using namespace coterie::door::postgres;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto start = ReadStartUp(bytes)) COT_ASSERT(!start->user.empty());
  if (const auto text = CheckText(bytes); !text) COT_ASSERT(text.error().state == "22021");
  FieldReader fields(bytes);
  const BindRequest request = ReadBind(fields);
  COT_ASSERT(request.parameter_formats.size() * 2 <= size);
  (void)ReadFormats(fields);
  for (const auto format : {sql::CopyOrder::Format::kText, sql::CopyOrder::Format::kCsv}) {
    const sql::CopyOrder order{.format = format};
    sql::CopyLines lines(order);
    lines.Add(bytes);
    lines.End();
    sql::CopyFields cut;
    for (std::size_t n = 0;; ++n) {
      COT_ASSERT(n <= size);
      const auto line = lines.Next();
      if (!line || !*line) break;
      (void)cut.Cut(**line, order);
    }
  }
  return 0;
}
