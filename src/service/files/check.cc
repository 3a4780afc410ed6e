#include "service/files/check.h"

#include <algorithm>
#include <utility>

#include "model/files/redundancy.h"
#include "service/files/objects.h"
#include "service/files/rebuild.h"

namespace coterie::files {
namespace {

constexpr Duration kCheckPageTime = 3s;

/// Returns whether the chunk has all its fragments.
Task<FileResult<bool>> CheckChunk(Service* service, std::string id, bool deep,
                                  CheckReport::Finding* finding) {
  COT_CO_ASSIGN(const std::optional<Chunk> chunk, co_await LoadChunk(service, id));
  if (!chunk) co_return finding->readable = false;
  std::uint32_t intact = 0;
  for (const Fragment& fragment : chunk->fragments()) {
    if (fragment.pending_since_ms() != 0) continue;
    FragmentRequest request = RequestFor(*service, id, *chunk, fragment);
    request.set_first_frame(deep ? 0 : request.frames() - 1);
    request.set_frames(request.frames() - request.first_frame());
    const Status verified = co_await VerifyFragment(service, std::move(request));
    if (verified) ++intact;
    if (!verified) finding->nodes.emplace(fragment.node());
  }
  if (intact < chunk->redundancy().data() && !chunk->restored()) finding->readable = false;
  co_return intact == WidthOf(chunk->redundancy());
}

Task<FileStatus> CheckObject(Service* service, Path path, std::string version, bool deep,
                             CheckReport* report) {
  const FileResult<Entry> entry =
      co_await Transact<kReadOnly>(service, FindVersion, &path, version);
  if (!entry)
    co_return entry.error().code.status == 404 ? FileStatus() : std::unexpected(entry.error());
  CheckReport::Finding finding{path.key, version};
  bool whole = true;
  for (const Blob& blob : entry->object->blobs()) {
    const std::vector<std::string> ids = ChunksOf(blob);
    for (const std::string& id : ids) {
      COT_CO_ASSIGN(const bool complete, co_await CheckChunk(service, id, deep, &finding));
      whole &= complete;
    }
  }
  if (!whole) report->findings.push_back(std::move(finding));
  co_return FileStatus();
}

}  // namespace

Task<FileResult<CheckReport>> CheckObjects(Service* service, ListRequest request, bool deep) {
  request.table = Table::kVersions;
  request.limit = std::min(request.limit, PageRowsMax());
  COT_CO_ASSIGN(const Listing listing, co_await Transact<kReadOnly>(service, List, &request));
  const Instant until = service->world().Now() + kCheckPageTime;
  CheckReport report;
  for (const Listed& listed : listing.entries) {
    const Path path{request.path.bucket, listed.key};
    if (listed.object.size() > (listing.bucket.confined_to().empty() ? kInlineBytesMax : 0))
      COT_CO_TRY(co_await CheckObject(service, path, VersionOf(listed.object), deep, &report));
    report.objects += listed.object.delete_marker() ? 0 : 1;
    report.bytes += listed.object.size();
    report.next_key = listed.key;
    report.next_id = SequenceId(listed.object.sequence());
    if (service->world().Now() >= until) co_return report;
  }
  if (!listing.truncated) report.next_key.clear();
  co_return report;
}

}  // namespace coterie::files
