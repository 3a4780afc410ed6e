coterie_library(coterie_encryption
  SOURCES decrypt.cc encrypted_disk.cc file_cipher.cc file_keys.cc file_locks.cc file_rewrite.cc key_command.cc key_ring.cc key_source.cc
          decrypting_reader.cc node_encryption.cc rewrite_pass.cc stored_file.cc
  DEPS coterie_security coterie_runtime)
# Its tests need the log and RocksDB, so storage/ declares them.
