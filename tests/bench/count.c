// Counts a process's allocations, system calls and Raft frames in the file $COUNTS/PID.counts.
//
//     cc -O2 -shared -fPIC count.c -o count.so; COUNTS=DIRECTORY LD_PRELOAD=./count.so PROGRAM
//
// The file has a row of numbers for each thread. measure.py names and adds them. It needs glibc.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum Column {
  MALLOCS,
  MALLOC_BYTES,
  SENDS,
  SENT_BYTES,
  RECEIVES,
  EMPTY_RECEIVES,
  POLLS,
  SYNCS,
  APPENDS,
  ACCEPTS,
  HEARTBEATS,
  HEARTBEAT_REPLIES,
  OTHER_FRAMES,
};
enum { COLUMNS = 32, ROWS = 64, SOCKETS = 4096 };

static uint64_t unmapped[ROWS * COLUMNS];
static uint64_t* table = unmapped;
static int threads;
static __thread int row __attribute__((tls_model("initial-exec"))) = -1;

static void add(enum Column column, uint64_t amount) {
  if (row < 0) row = __atomic_fetch_add(&threads, 1, __ATOMIC_RELAXED) % ROWS;
  table[row * COLUMNS + column] += amount;
}

static void map_file(void) {
  const char* const folder = getenv("COUNTS");
  if (folder == NULL) return;
  char path[4096];
  snprintf(path, sizeof path, "%s/%d.counts", folder, getpid());
  const int file = open(path, O_RDWR | O_CREAT, 0600);
  if (file < 0) return;
  if (ftruncate(file, sizeof unmapped) == 0) {
    void* const mapped = mmap(NULL, sizeof unmapped, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped != MAP_FAILED) table = mapped;
  }
  close(file);
}

__attribute__((constructor)) static void begin(void) {
  map_file();
  pthread_atfork(NULL, NULL, map_file);
}

// --- frames: see docs/internals/wire-format.md ---

enum { MAGIC = 0xb5, TYPE_AT = 3, LENGTH_AT = 12, HEADER_BYTES = 24, KIND_AT = 48, MESSAGE = 3 };

// How far the present frame on a socket has been sent.
static struct Stream {
  uint64_t skip;  // Bytes after those that `head` needs.
  size_t have;
  unsigned char head[KIND_AT + 1];
} streams[SOCKETS];

static enum Column column_of(const struct Stream* stream) {
  if (stream->have <= KIND_AT || stream->head[TYPE_AT] != MESSAGE) return OTHER_FRAMES;
  switch (stream->head[KIND_AT]) {
    case 5:
      return APPENDS;
    case 6:
      return ACCEPTS;
    case 8:
      return HEARTBEATS;
    case 9:
      return HEARTBEAT_REPLIES;
    default:
      return OTHER_FRAMES;
  }
}

static void follow(struct Stream* stream, const unsigned char* bytes, size_t size) {
  for (size_t at = 0; at < size;) {
    if (stream->skip != 0) {
      const size_t step = stream->skip < size - at ? stream->skip : size - at;
      stream->skip -= step;
      at += step;
      continue;
    }
    if (stream->have == 0 && bytes[at] != MAGIC) return;  // HTTP or TLS.
    stream->head[stream->have++] = bytes[at++];
    if (stream->have < HEADER_BYTES) continue;
    uint32_t length;
    memcpy(&length, stream->head + LENGTH_AT, sizeof length);
    const uint64_t frame_bytes = (uint64_t)HEADER_BYTES + length;
    if (stream->have < frame_bytes && stream->have < sizeof stream->head) continue;
    add(column_of(stream), 1);
    stream->skip = frame_bytes - stream->have;
    stream->have = 0;
  }
}

// --- the functions that are replaced ---

void* __libc_malloc(size_t size);
void* __libc_memalign(size_t alignment, size_t size);

static void allocated(size_t size) {
  add(MALLOCS, 1);
  add(MALLOC_BYTES, size);
}

static ssize_t sent(ssize_t result) {
  add(SENDS, 1);
  if (result > 0) add(SENT_BYTES, result);
  return result;
}

static ssize_t received(ssize_t result) {
  add(result > 0 ? RECEIVES : EMPTY_RECEIVES, 1);
  return result;
}

void* malloc(size_t size) {
  allocated(size);
  return __libc_malloc(size);
}

void* aligned_alloc(size_t alignment, size_t size) {
  allocated(size);
  return __libc_memalign(alignment, size);
}

ssize_t send(int socket, const void* bytes, size_t size, int flags) {
  const ssize_t result = sent(syscall(SYS_sendto, socket, bytes, size, flags, NULL, 0));
  if (result > 0 && socket < SOCKETS) follow(&streams[socket], bytes, result);
  return result;
}

ssize_t sendmsg(int socket, const struct msghdr* message, int flags) {
  return sent(syscall(SYS_sendmsg, socket, message, flags));
}

ssize_t recv(int socket, void* bytes, size_t size, int flags) {
  return received(syscall(SYS_recvfrom, socket, bytes, size, flags, NULL, NULL));
}

ssize_t recvmsg(int socket, struct msghdr* message, int flags) {
  return received(syscall(SYS_recvmsg, socket, message, flags));
}

int epoll_wait(int epoll, struct epoll_event* events, int count, int milliseconds) {
  add(POLLS, 1);
  return syscall(SYS_epoll_pwait, epoll, events, count, milliseconds, NULL, 8);
}

int fdatasync(int file) {
  add(SYNCS, 1);
  return syscall(SYS_fdatasync, file);
}
