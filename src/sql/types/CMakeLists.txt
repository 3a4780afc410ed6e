find_package(OpenSSL REQUIRED)

set(sql_types_sources
    aggregates.cc aggregates_collect.cc aggregates_statistics.cc array_text.cc arrays.cc binary_form.cc byte_text.cc
    bytes.cc calendar.cc casts.cc catalog_words.cc characters.cc coercion.cc compare.cc comparisons.cc date_parse.cc date_phrases.cc date_text.cc enums.cc
    function_table.cc integers.cc interval_parse.cc interval_text.cc intervals.cc json_access.cc json_building.cc
    json_changes.cc json_keys.cc json_parse.cc json_print.cc json_walk.cc key_parts.cc keys.cc letter_case.cc number_format.cc
    number_template.cc numeric.cc numeric_binary.cc numeric_functions.cc numeric_series.cc numeric_text.cc patterns.cc
    polymorphic.cc quoting.cc real_text.cc reals.cc reg_names.cc regex.cc regex_classes.cc regex_functions.cc resolve.cc series.cc
    text_form.cc texts.cc time_arithmetic.cc time_casts.cc time_comparisons.cc time_fields.cc time_format.cc
    time_making.cc time_parts.cc time_scan.cc time_template.cc time_truncation.cc type_names.cc type_table.cc values.cc zones.cc
    json_records.cc json_subscripts.cc record_comparisons.cc record_text.cc subscripts.cc transitions.cc user_types.cc value_parts.cc)
coterie_library(coterie_sql_types SOURCES ${sql_types_sources}
  DEPS coterie_base fmt::fmt cctz mpfr gmpxx gmp icuuc icui18n re2 stemmer crypt xxhash OpenSSL::Crypto)
coterie_library(coterie_sql_fold SOURCES bloom_filter.cc key_index.cc row_fold.cc row_scan.cc scan_compile.cc scan_expression.cc scan_functions.cc scan_page.cc scan_value.cc
  DEPS coterie_sql_types coterie_proto_coterie)

set(sql_types_testing testing/evaluate.cc testing/literals.cc)
coterie_test(sql_types_test SOURCES limits_test.cc properties_test.cc row_scan_test.cc types_test.cc ${sql_types_testing} DEPS coterie_sql_fold)
coterie_test(sql_types_peer_test SOURCES postgres_peer_test.cc ${sql_types_testing} DEPS coterie_sql_types)
coterie_fuzz(sql_types_forms_fuzz SOURCES forms_fuzz.cc DEPS coterie_sql_types)
coterie_fuzz(sql_types_row_scan_fuzz SOURCES row_scan_fuzz.cc DEPS coterie_sql_fold)
coterie_fuzz(sql_types_search_fuzz SOURCES search/search_fuzz.cc DEPS coterie_sql_types)
