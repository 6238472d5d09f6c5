// A library to preload into a server. It makes each fsync and fdatasync take SLOW_DISK_NS nanoseconds longer.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct timespec delay;

[[gnu::constructor]] static void read_delay() {
  const char *text = getenv("SLOW_DISK_NS");
  const long long ns = text == nullptr ? 0 : atoll(text);
  delay = (struct timespec){.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
}

static int sync_slowly(long call, int descriptor) {
  struct timespec left = delay;
  while ((left.tv_sec > 0 || left.tv_nsec > 0) && nanosleep(&left, &left) == -1 && errno == EINTR) {
  }
  return (int)syscall(call, descriptor);
}

int fsync(int descriptor) { return sync_slowly(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return sync_slowly(SYS_fdatasync, descriptor); }
