coterie_library(coterie_json SOURCES writer.cc DEPS coterie_base fmt::fmt)
coterie_test(json_test SOURCES writer_test.cc DEPS coterie_json)
