#pragma once

#include <string_view>

#include "service/files/metadata.h"

// Bucket notifications, through an outbox. An event is written in the transaction of its change,
// and removed after its destination has stored it, so it is delivered at least once.
namespace coterie::files {

inline std::string_view DestinationOf(const NotificationRule& rule) {
  return std::string_view(rule.arn()).substr(rule.arn().rfind(':') + 1);
}

/// Writes an event, such as "s3:ObjectCreated:Put", for each rule of the bucket that selects it.
Status RecordEvent(Metadata& metadata, const Bucket& bucket, std::string_view key,
                   const Object& object, std::string_view event);
/// Whether a rule has no author, although a user other than root has created the bucket.
bool HasOldNotifications(const Bucket& bucket);
/// Makes the bucket's creator the author of such rules. A rule stays root's if the creator is gone
/// or lacks the grants for it, since its events would be dropped. False: nothing has changed.
bool BindOldNotifications(Bucket& bucket, node::AccessControl& control);
/// Delivers the events that a crash or an unavailable destination has left in the outbox.
Task<FileStatus> SweepEvents(Service* service, PassJob* job);

}  // namespace coterie::files
