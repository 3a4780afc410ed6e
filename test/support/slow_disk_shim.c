// Preloaded into a node, it slows down or holds the reads and writes of RocksDB's table and blob
// files, and of segment files. Marker files in the directory $SLOW_DISK switch each fault on:
//
//   slow-reads   nothing is in the page cache, and a read takes 5 ms
//   hold-reads   nothing is in the page cache, and a read waits until the marker is gone
//   hold-writes  a write waits until the marker is gone
//
// A read that is being held creates the file read-waits there.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { kPathMax = 4096 };

static const char* PathOf(const char* name, char* path) {
  const char* directory = getenv("SLOW_DISK");
  snprintf(path, kPathMax, "%s/%s", directory != NULL ? directory : "/nonexistent", name);
  return path;
}

static bool IsSet(const char* name) {
  char path[kPathMax];
  return access(PathOf(name, path), F_OK) == 0;
}

static bool IsTable(int fd) {
  char link[64], path[kPathMax];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const ssize_t length = readlink(link, path, sizeof path - 1);
  if (length < 0) return false;
  path[length] = '\0';
  const char* suffix = strrchr(path, '.');
  return suffix != NULL && (strcmp(suffix, ".sst") == 0 || strcmp(suffix, ".blob") == 0 ||
                            strcmp(suffix, ".seg") == 0);
}

static void DelayRead(int fd) {
  if (IsSet("hold-reads") && IsTable(fd)) {
    char path[kPathMax];
    close(open(PathOf("read-waits", path), O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    while (IsSet("hold-reads")) usleep(10000);
  }
  if (IsSet("slow-reads") && IsTable(fd)) usleep(5000);
}

ssize_t pread(int fd, void* buffer, size_t count, off_t offset) {
  DelayRead(fd);
  return syscall(SYS_pread64, fd, buffer, count, offset);
}

ssize_t preadv2(int fd, const struct iovec* buffers, int count, off_t offset, int flags) {
  if ((flags & RWF_NOWAIT) == 0) {
    DelayRead(fd);
  } else if ((IsSet("slow-reads") || IsSet("hold-reads")) && IsTable(fd)) {
    errno = EAGAIN;
    return -1;
  }
  return syscall(SYS_preadv2, fd, buffers, count, offset, 0, flags);
}

ssize_t pwrite(int fd, const void* buffer, size_t count, off_t offset) {
  while (IsSet("hold-writes") && IsTable(fd)) usleep(10000);
  return syscall(SYS_pwrite64, fd, buffer, count, offset);
}

ssize_t pwritev(int fd, const struct iovec* buffers, int count, off_t offset) {
  while (IsSet("hold-writes") && IsTable(fd)) usleep(10000);
  return syscall(SYS_pwritev, fd, buffers, count, offset, 0);
}

ssize_t pwritev64(int, const struct iovec*, int, off64_t) __attribute__((alias("pwritev")));
ssize_t pread64(int, void*, size_t, off64_t) __attribute__((alias("pread")));
ssize_t pwrite64(int, const void*, size_t, off64_t) __attribute__((alias("pwrite")));
ssize_t preadv64v2(int, const struct iovec*, int, off64_t, int) __attribute__((alias("preadv2")));
