// Preloaded into a process, it counts allocations. jemalloc's operators new do not call malloc, so
// they are counted too, under their mangled names.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stddef.h>

#include "shim_counter.h"

#define COUNTED(name, parameters, arguments)          \
  void* name parameters {                             \
    static void*(*next)parameters;                    \
    if (next == NULL) next = dlsym(RTLD_NEXT, #name); \
    Count(1);                                         \
    return next arguments;                            \
  }

COUNTED(malloc, (size_t bytes), (bytes))
COUNTED(calloc, (size_t count, size_t bytes), (count, bytes))
COUNTED(realloc, (void* old, size_t bytes), (old, bytes))
COUNTED(aligned_alloc, (size_t alignment, size_t bytes), (alignment, bytes))
COUNTED(_Znwm, (size_t bytes), (bytes))
COUNTED(_Znam, (size_t bytes), (bytes))
COUNTED(_ZnwmSt11align_val_t, (size_t bytes, size_t alignment), (bytes, alignment))
