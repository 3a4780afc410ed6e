coterie_library(coterie_node_settings
  SOURCES history_hold.cc leader_leases.cc live_settings.cc quota.cc range_settings.cc read_default.cc redis_cluster.cc setting_text.cc split_bytes.cc tunables.cc
  DEPS coterie_keyspace coterie_base fmt::fmt)
coterie_test(node_settings_test SOURCES live_settings_test.cc quota_test.cc DEPS coterie_node_settings)
