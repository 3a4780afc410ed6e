// Preloaded into a process, it counts the bytes of each call of memcpy and memmove. Copies that the
// compiler inlines are small, and missed.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stddef.h>

#include "shim_counter.h"

typedef void* Move(void*, const void*, size_t);

static Move* library_move;

void* memmove(void* to, const void* from, size_t bytes) {
  if (library_move == NULL) library_move = (Move*)dlsym(RTLD_NEXT, "memmove");
  Count(bytes);
  return library_move(to, from, bytes);
}

void* memcpy(void*, const void*, size_t) __attribute__((alias("memmove")));
