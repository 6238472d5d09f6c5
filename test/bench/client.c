/*
 * The load generator of `npm run bench`. It is a closed loop on one thread: each of `connections` sockets keeps `depth`
 * requests in flight. It speaks IPROTO (Tonearm, Tarantool) and RESP (Redis), so the same code drives every server.
 *
 * Each response is checked: it must succeed, match a request in flight, and contain the row that was requested or
 * written. A server that responds quickly but wrongly therefore shows errors.
 *
 *   client NAME=VALUE …     port, operation, connections, depth, seconds (or count), keys, next, kind, space, user, password
 *
 * The operations are:
 *   ping, get, insert       single requests
 *   mix                     nine gets for each insert
 *   select                  ten rows by salary
 *   crud-get, crud-insert   calls of a router's crud functions
 *   redis-get, redis-set    Redis commands
 *   ycsb-load, ycsb-a, …    the load phase and the workloads A, B, C and E of YCSB; see `ycsb.h`
 *   key-insert, key-select  rows whose primary key is of the given `kind`; see `keys.h`
 *
 * Gets request keys below `keys`, and inserts use the keys from `next` on. The result is one line of JSON, which includes
 * the next unused key. With `count`, exactly that many requests are sent. With `seconds`, an unmeasured warm-up comes
 * first, and the client waits for the requests in flight at the end, so that the outcome of every insert is known.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { ID_BYTES = 16, REQUEST_BYTES_MAX = 1280, INPUT_BYTES = 1 << 20, RANGE_ROWS = 10 };
/* The client gives up if the server sends no response for this long. */
enum { PATIENCE_MS = 30000 };
enum operation {
  PING, GET, INSERT, MIX, SELECT, CRUD_GET, CRUD_INSERT,
  YCSB_LOAD, YCSB_A, YCSB_B, YCSB_C, YCSB_E, KEY_INSERT, KEY_SELECT, REDIS_GET, REDIS_SET
};
static const char *const operation_names[] = {
    "ping", "get", "insert", "mix", "select", "crud-get", "crud-insert",
    "ycsb-load", "ycsb-a", "ycsb-b", "ycsb-c", "ycsb-e", "key-insert", "key-select", "redis-get", "redis-set"};

static struct {
  int port, operation, connections, depth, space, kind;
  double seconds, warm_up;
  uint64_t count, keys, next;
  const char *operation_name, *user, *password;
} options = {.operation = -1, .connections = 1, .depth = 1, .space = 512, .warm_up = 0.3,
             .keys = 1, .user = "", .password = ""};

/* ---- rows ---- */

static const char *const first_names[] = {"Ann",   "Boris",  "Clara", "Dmitry", "Elena",
                                          "Fedor", "Galina", "Hugo",  "Irina",  "Jan"};
static const char *const last_names[] = {"Ivanova", "Petrov", "Smith", "Novak", "Garcia",
                                         "Kim",     "Olsen",  "Weber", "Rossi", "Tanaka"};
static const char *const departments[] = {"engineering", "sales", "marketing", "finance",  "support",
                                          "legal",       "hr",    "ops",       "security", "research"};
static const char *const positions[] = {"engineer", "manager",   "analyst", "director", "intern",
                                        "lead",     "architect", "clerk",   "agent",    "officer"};
enum { SALARY_MIN = 30000, SALARY_RANGE = 270000, BUCKET_COUNT = 3000 };

static uint32_t mix_bits(uint32_t value) {
  value = (value ^ 0x5bd1e995u) * 0x9e3779b1u;
  value = (value ^ value >> 15) * 0x85ebca6bu;
  return value ^ value >> 13;
}

/* Each key gets a distinct ID, and the order of the IDs is unrelated to the order of the keys. */
static void make_id(uint64_t key, char *id) {
  uint32_t scattered = mix_bits((uint32_t)key);
  id[0] = 'e';
  for (int i = 0; i < 8; i++) id[8 - i] = "0123456789abcdef"[scattered >> 4 * i & 15];
  for (int i = 0; i < 7; i++, key /= 36) id[15 - i] = "0123456789abcdefghijklmnopqrstuvwxyz"[key % 36];
}

/* With `kind=customer`, the IDs of employees share a prefix too. They repeat after ten million keys. */
static void make_numbered_id(uint64_t key, char *id) {
  memcpy(id, "employee-", 9);
  for (int i = 0; i < 7; i++, key /= 10) id[15 - i] = '0' + key % 10;
}

static uint8_t *put_text(uint8_t *at, const char *text, size_t bytes) {
  *at++ = 0xa0 | bytes; /* A fixstr suffices, because all of these strings are shorter than 32 bytes. */
  memcpy(at, text, bytes);
  return at + bytes;
}
static uint8_t *put_u32(uint8_t *at, uint32_t value) {
  *at++ = 0xce;
  for (int shift = 24; shift >= 0; shift -= 8) *at++ = value >> shift;
  return at;
}
static uint8_t *put_u16(uint8_t *at, uint32_t value) {
  *at++ = 0xcd, *at++ = value >> 8, *at++ = value;
  return at;
}

static int is_crud(void) { return options.operation == CRUD_GET || options.operation == CRUD_INSERT; }

/* A row is [bucket_id, employee_id, name, department, position, salary], about 53 bytes. A router sets the bucket. */
static uint8_t *put_row(uint8_t *at, uint64_t key, const char *id) {
  uint32_t bits = ((uint32_t)key + 7) * 2654435761u;
  char name[32];
  int bytes = snprintf(name, sizeof name, "%s %s", first_names[bits % 10], last_names[(bits >> 4) % 10]);
  *at++ = 0x96;
  if (is_crud()) *at++ = 0xc0;
  else at = put_u16(at, mix_bits((uint32_t)key + 1) % BUCKET_COUNT + 1);
  at = put_text(at, id, ID_BYTES);
  at = put_text(at, name, bytes);
  at = put_text(at, departments[(bits >> 8) % 10], strlen(departments[(bits >> 8) % 10]));
  at = put_text(at, positions[(bits >> 12) % 10], strlen(positions[(bits >> 12) % 10]));
  return put_u32(at, SALARY_MIN + bits % SALARY_RANGE);
}

/* ---- reading MessagePack ---- */

/* A reader that runs past its end is marked as broken. */
struct reader {
  const uint8_t *at, *end;
  int broken;
};
enum type { NUMBER, TEXT, ARRAY, MAP, OTHER };
struct head {
  enum type type;
  uint64_t value; /* This is the number itself, or the length of a string, an array or a map. */
};

static uint64_t read_big_endian(struct reader *reader, int bytes) {
  uint64_t value = 0;
  if (reader->end - reader->at < bytes) return reader->broken = 1, 0;
  while (bytes-- > 0) value = value << 8 | *reader->at++;
  return value;
}

static struct head read_head(struct reader *reader) {
  uint8_t tag = read_big_endian(reader, 1);
  if (tag < 0x80 || tag >= 0xe0) return (struct head){NUMBER, tag};
  if (tag < 0x90) return (struct head){MAP, tag & 15};
  if (tag < 0xa0) return (struct head){ARRAY, tag & 15};
  if (tag < 0xc0) return (struct head){TEXT, tag & 31};
  if (tag <= 0xc3) return (struct head){OTHER, 0};
  if (tag <= 0xc6) return (struct head){TEXT, read_big_endian(reader, 1 << (tag - 0xc4))};
  if (tag <= 0xc9) return (struct head){TEXT, read_big_endian(reader, 1 << (tag - 0xc7)) + 1};
  if (tag <= 0xcb) return (struct head){TEXT, tag == 0xca ? 4 : 8};
  if (tag <= 0xcf) return (struct head){NUMBER, read_big_endian(reader, 1 << (tag - 0xcc))};
  if (tag <= 0xd3) return (struct head){NUMBER, read_big_endian(reader, 1 << (tag - 0xd0))};
  if (tag <= 0xd8) return (struct head){TEXT, (1 << (tag - 0xd4)) + 1};
  if (tag <= 0xdb) return (struct head){TEXT, read_big_endian(reader, 1 << (tag - 0xd9))};
  if (tag <= 0xdd) return (struct head){ARRAY, read_big_endian(reader, 2 << (tag - 0xdc))};
  return (struct head){MAP, read_big_endian(reader, 2 << (tag - 0xde))};
}

static void skip_value(struct reader *reader) {
  for (uint64_t left = 1; left > 0 && !reader->broken; left--) {
    struct head head = read_head(reader);
    if (head.type == ARRAY) left += head.value;
    if (head.type == MAP) left += 2 * head.value;
    if (head.type != TEXT) continue;
    if (head.value > (uint64_t)(reader->end - reader->at)) reader->broken = 1;
    else reader->at += head.value;
  }
}

/* ---- results ---- */

/* Latencies are exact below 64 microseconds. Above that, each doubling has 32 buckets, so the error is at most 3 %. */
enum { EXACT = 64, STEPS = 32, HISTOGRAM_SIZE = EXACT + STEPS * 26 };
static uint64_t histogram[HISTOGRAM_SIZE], errors;
static char first_error[240];

static void record_latency(double seconds) {
  uint64_t us = seconds * 1e6;
  if (us < EXACT) histogram[us]++;
  else {
    int doublings = 63 - __builtin_clzll(us) - 5;
    uint64_t place = EXACT + (doublings - 1) * STEPS + (us >> doublings) - STEPS;
    histogram[place < HISTOGRAM_SIZE ? place : HISTOGRAM_SIZE - 1]++;
  }
}
static double percentile_ms(double share) {
  uint64_t total = 0, seen = 0;
  for (int i = 0; i < HISTOGRAM_SIZE; i++) total += histogram[i];
  for (int i = 0; i < HISTOGRAM_SIZE; i++) {
    seen += histogram[i];
    if (total == 0 || seen < share * total) continue;
    if (i < EXACT) return i * 1e-3;
    int doublings = (i - EXACT) / STEPS + 1;
    return (double)((uint64_t)((i - EXACT) % STEPS + STEPS) << doublings) * 1e-3;
  }
  return 0;
}

static void count_error(const char *text, size_t bytes) {
  if (errors++ > 0) return;
  if (bytes >= sizeof first_error) bytes = sizeof first_error - 1;
  for (size_t i = 0; i < bytes; i++)
    first_error[i] = text[i] < 32 || text[i] > 126 || text[i] == '"' || text[i] == '\\' ? '\'' : text[i];
}
static void count_fault(const char *text) { count_error(text, strlen(text)); }

static void die(const char *what) {
  fprintf(stderr, "%s%s%s\n", what, errno ? ": " : "", errno ? strerror(errno) : "");
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec * 1e-9;
}

/* ---- requests ---- */

static uint64_t random_state = 88172645463325252ull;
static uint32_t random_bits(void) {
  random_state ^= random_state << 13, random_state ^= random_state >> 7, random_state ^= random_state << 17;
  return random_state >> 16;
}

#include "keys.h"
#include "ycsb.h"

static const struct ycsb_mix ycsb_mixes[] = {
    [YCSB_LOAD] = {YCSB_INSERT, YCSB_INSERT, 100}, [YCSB_A] = {YCSB_READ, YCSB_UPDATE, 50},
    [YCSB_B] = {YCSB_READ, YCSB_UPDATE, 95},       [YCSB_C] = {YCSB_READ, YCSB_READ, 100},
    [YCSB_E] = {YCSB_SCAN, YCSB_INSERT, 95}};

static int is_ycsb(void) { return options.operation >= YCSB_LOAD && options.operation <= YCSB_E; }

static int is_keys(void) { return options.operation == KEY_INSERT || options.operation == KEY_SELECT; }

/* A slot holds what is needed to check the response to one request in flight. */
struct slot {
  double sent_at;
  enum operation operation;
  int outstanding;
  uint32_t salary;
  uint64_t key;
  char id[ID_BYTES];
  struct ycsb_request ycsb;
};
struct connection {
  int fd, waits_for_room;
  uint8_t *input, *output;
  size_t input_bytes, output_bytes;
  struct slot *slots;
  /* IPROTO responds in any order, so `sync` is the index of a free slot. Redis responds in order, so slots form a ring. */
  uint32_t *free_slots, free_count, sent, answered;
};

static uint8_t *put_call(uint8_t *at, struct slot *slot, uint64_t key) {
  int is_get = slot->operation == CRUD_GET;
  *at++ = 0x82, *at++ = 0x22, at = put_text(at, is_get ? "crud.get" : "crud.insert", is_get ? 8 : 11);
  *at++ = 0x21, *at++ = 0x92, at = put_text(at, "employee", 8);
  return is_get ? put_text(at, slot->id, ID_BYTES) : put_row(at, key, slot->id);
}

static uint8_t *put_iproto(uint8_t *at, struct slot *slot, uint64_t key) {
  if (is_ycsb()) return ycsb_put_body(at, &slot->ycsb, options.space);
  if (is_keys()) return keys_put_body(at, slot->operation == KEY_INSERT, options.kind, key);
  if (is_crud()) return put_call(at, slot, key);
  *at++ = slot->operation == PING ? 0x80 : slot->operation == INSERT ? 0x82 : 0x86;
  if (slot->operation == PING) return at;
  *at++ = 0x10, at = put_u16(at, options.space);
  if (slot->operation == INSERT) return *at++ = 0x21, put_row(at, key, slot->id);
  int is_range = slot->operation == SELECT;
  *at++ = 0x11, *at++ = is_range ? 2 : 0;          /* The index is `salary` or the primary one. */
  *at++ = 0x12, *at++ = is_range ? RANGE_ROWS : 1; /* This is the limit. */
  *at++ = 0x13, *at++ = 0;                         /* This is the offset. */
  *at++ = 0x14, *at++ = is_range ? 5 : 0;          /* The iterator is GE or EQ. */
  *at++ = 0x20, *at++ = 0x91;
  return is_range ? put_u32(at, slot->salary) : put_text(at, slot->id, ID_BYTES);
}

static uint8_t *put_redis(uint8_t *at, struct slot *slot, uint64_t key) {
  int is_get = slot->operation == REDIS_GET;
  at += sprintf((char *)at, "*%d\r\n$3\r\n%s\r\n$16\r\n", is_get ? 2 : 3, is_get ? "GET" : "SET");
  memcpy(at, slot->id, ID_BYTES), at += ID_BYTES;
  if (is_get) return *at++ = '\r', *at++ = '\n', at;
  uint8_t row[REQUEST_BYTES_MAX];
  size_t bytes = put_row(row, key, slot->id) - row;
  at += sprintf((char *)at, "\r\n$%zu\r\n", bytes);
  memcpy(at, row, bytes), at += bytes;
  return *at++ = '\r', *at++ = '\n', at;
}

static int is_redis(void) { return options.operation >= REDIS_GET; }

static void put_request(struct connection *connection, double time) {
  static const uint8_t types[] = {[PING] = 0x40,   [GET] = 0x01,      [INSERT] = 0x02,
                                  [SELECT] = 0x01, [CRUD_GET] = 0x0a, [CRUD_INSERT] = 0x0a,
                                  [KEY_INSERT] = 0x02, [KEY_SELECT] = 0x01};
  uint32_t index = is_redis() ? connection->sent % options.depth : connection->free_slots[--connection->free_count];
  connection->sent++;
  struct slot *slot = &connection->slots[index];
  slot->sent_at = time, slot->outstanding = 1;
  slot->operation = options.operation != MIX ? options.operation : random_bits() % 10 == 0 ? INSERT : GET;
  int is_write = slot->operation == INSERT || slot->operation == CRUD_INSERT ||
                 slot->operation == KEY_INSERT || slot->operation == REDIS_SET;
  uint64_t key = slot->key = is_write ? options.next++ : random_bits() % options.keys;
  uint8_t type = is_ycsb()    ? ycsb_choose(&slot->ycsb, ycsb_mixes[options.operation], options.keys, &options.next)
                 : is_redis() ? 0
                              : types[slot->operation];
  /* The margin leaves at least ten rows above the salary, unless the space has only a few hundred rows. */
  if (slot->operation == SELECT) slot->salary = SALARY_MIN + random_bits() % (SALARY_RANGE - 10000);
  else if (options.kind == CUSTOMER) make_numbered_id(key, slot->id);
  else make_id(key, slot->id);
  uint8_t *start = connection->output + connection->output_bytes, *at = start;
  if (is_redis()) at = put_redis(at, slot, key);
  else {
    at += 5;
    *at++ = 0x82, *at++ = 0x00, *at++ = type, *at++ = 0x01, at = put_u32(at, index);
    at = put_iproto(at, slot, key);
    put_u32(start, at - start - 5);
  }
  connection->output_bytes = at - connection->output;
}

/* ---- responses ---- */

static int is_row_of(struct reader *reader, const struct slot *slot) {
  struct head row = read_head(reader);
  if (row.type != ARRAY || row.value != 6) return 0;
  skip_value(reader);
  struct head id = read_head(reader);
  if (reader->broken || id.type != TEXT || id.value != ID_BYTES || reader->end - reader->at < ID_BYTES) return 0;
  return memcmp(reader->at, slot->id, ID_BYTES) == 0;
}

static int are_rows_in_range(struct reader *reader, const struct slot *slot) {
  for (int row = 0; row < RANGE_ROWS; row++) {
    struct head tuple = read_head(reader);
    if (tuple.type != ARRAY || tuple.value != 6) return 0;
    for (int field = 0; field < 5; field++) skip_value(reader);
    struct head salary = read_head(reader);
    if (reader->broken || salary.type != NUMBER || salary.value < slot->salary) return 0;
  }
  return 1;
}

/* A crud function returns two values: a map that contains the rows, and an error. */
static int is_result_of(struct reader *reader, const struct slot *slot) {
  struct head result = read_head(reader);
  for (uint64_t i = 0; result.type == MAP && i < result.value && !reader->broken; i++) {
    struct head name = read_head(reader);
    int is_rows = name.type == TEXT && name.value == 4 && reader->end - reader->at > 4 && !memcmp(reader->at, "rows", 4);
    reader->at += name.value;
    if (!is_rows) {
      skip_value(reader);
      continue;
    }
    struct head rows = read_head(reader);
    return rows.type == ARRAY && rows.value == 1 && is_row_of(reader, slot);
  }
  return 0;
}

/* The reader starts after the frame's length, at the header map, which the body map follows. */
static void check_iproto(struct connection *connection, struct reader reader, double time) {
  uint64_t code = 0, sync = UINT64_MAX;
  struct head header = read_head(&reader);
  for (uint64_t i = 0; i < header.value && !reader.broken; i++) {
    uint64_t name = read_head(&reader).value;
    uint64_t value = read_head(&reader).value;
    if (name == 0x00) code = value;
    if (name == 0x01) sync = value;
  }
  if (header.type != MAP || sync >= (uint64_t)options.depth || !connection->slots[sync].outstanding) {
    count_fault("an answer that belongs to no request");
    exit((fprintf(stderr, "%s\n", first_error), 1));
  }
  struct slot *slot = &connection->slots[sync];
  slot->outstanding = 0;
  connection->free_slots[connection->free_count++] = sync;
  record_latency(time - slot->sent_at);
  if (code == 0 && slot->operation == PING) return;
  struct head body = reader.at < reader.end ? read_head(&reader) : (struct head){MAP, 0};
  for (uint64_t i = 0; i < body.value && !reader.broken; i++) {
    uint64_t name = read_head(&reader).value;
    struct reader value = reader;
    skip_value(&reader);
    struct head head = read_head(&value);
    if (code != 0 && name == 0x31 && !reader.broken) return count_error((const char *)value.at, head.value);
    if (code != 0 || name != 0x30) continue;
    if (is_ycsb()) {
      if (head.type != ARRAY || !ycsb_is_answer(&value, head.value, &slot->ycsb))
        count_fault("a response with other records than requested");
      return;
    }
    if (is_keys()) {
      int is_short = slot->operation == KEY_SELECT && head.value < RANGE_ROWS;
      if (!keys_is_answer(&value, head.value, options.kind, slot->key) || (is_short && !keys_may_end_at(slot->key)))
        count_fault("a response with other rows than requested");
      return;
    }
    if (is_crud()) {
      /* A failed call returns nil and an error, whose MessagePack is readable enough to name the cause. */
      if (value.at < value.end && *value.at == 0xc0) return count_error((const char *)value.at, value.end - value.at);
      if (!is_result_of(&value, slot)) count_fault("a result with another row than asked for");
      return;
    }
    int is_range = slot->operation == SELECT;
    if (head.type != ARRAY || head.value != (is_range ? RANGE_ROWS : 1))
      return count_fault("an answer with another number of rows than asked for");
    if (!(is_range ? are_rows_in_range(&value, slot) : is_row_of(&value, slot)))
      count_fault("an answer with another row than asked for");
    return;
  }
  count_fault(code != 0 ? "an error without a message" : "an answer without data");
}

static void check_redis(struct connection *connection, struct reader reader, double time) {
  struct slot *slot = &connection->slots[connection->answered % options.depth];
  if (!slot->outstanding) count_fault("an answer that belongs to no request");
  slot->outstanding = 0;
  record_latency(time - slot->sent_at);
  if (*reader.at == '-') return count_error((const char *)reader.at + 1, reader.end - reader.at - 1);
  if (slot->operation == REDIS_SET ? memcmp(reader.at, "+OK\r\n", 5) != 0 : reader.at[0] != '$' || reader.at[1] == '-')
    return count_fault("another answer than OK, or no row");
  if (slot->operation == REDIS_SET) return;
  reader.at = memchr(reader.at, '\n', reader.end - reader.at) + 1;
  if (!is_row_of(&reader, slot)) count_fault("an answer with another row than asked for");
}

/* Returns the size of the response at `at`, or 0 if it is incomplete. `prefix` is set to the size of its length field. */
static size_t frame_bytes(const uint8_t *at, size_t bytes, size_t *prefix) {
  *prefix = 0;
  if (is_redis()) {
    const uint8_t *line = memchr(at, '\n', bytes);
    if (line == NULL) return 0;
    size_t total = line + 1 - at;
    if (*at == '$' && at[1] != '-') total += atoi((const char *)at + 1) + 2;
    return total <= bytes ? total : 0;
  }
  struct reader reader = {at, at + bytes, 0};
  struct head length = read_head(&reader);
  *prefix = reader.at - at;
  return reader.broken || length.value > bytes - *prefix ? 0 : *prefix + length.value;
}

/* Reads and checks the responses that have arrived, and returns their number. */
static uint64_t read_answers(struct connection *connection) {
  ssize_t got = read(connection->fd, connection->input + connection->input_bytes, INPUT_BYTES - connection->input_bytes);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  if (got <= 0) errno = got == 0 ? 0 : errno, die("the server closed the connection, or sent too much");
  connection->input_bytes += got;
  size_t from = 0, prefix, bytes;
  uint64_t answers = 0;
  double time = now();
  while (from < connection->input_bytes &&
         (bytes = frame_bytes(connection->input + from, connection->input_bytes - from, &prefix)) > 0) {
    struct reader reader = {connection->input + from + prefix, connection->input + from + bytes, 0};
    (is_redis() ? check_redis : check_iproto)(connection, reader, time);
    connection->answered++, answers++, from += bytes;
  }
  connection->input_bytes -= from;
  memmove(connection->input, connection->input + from, connection->input_bytes);
  return answers;
}

/* ---- connections ---- */

struct sha1 {
  uint8_t bytes[20];
};
/* The input must be shorter than 56 bytes, which is one block. That suffices for AUTH with a short password. */
static struct sha1 sha1(const void *data, size_t size) {
  uint32_t state[5] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0}, words[80], work[5];
  uint8_t block[64] = {0};
  memcpy(block, data, size);
  block[size] = 0x80, block[62] = size >> 5, block[63] = size << 3;
  for (int i = 0; i < 16; i++)
    words[i] = (uint32_t)block[4 * i] << 24 | block[4 * i + 1] << 16 | block[4 * i + 2] << 8 | block[4 * i + 3];
  for (int i = 16; i < 80; i++) {
    uint32_t word = words[i - 3] ^ words[i - 8] ^ words[i - 14] ^ words[i - 16];
    words[i] = word << 1 | word >> 31;
  }
  memcpy(work, state, sizeof work);
  for (int i = 0; i < 80; i++) {
    uint32_t b = work[1], c = work[2], d = work[3];
    uint32_t choice = i < 20   ? (b & c | ~b & d) + 0x5a827999
                      : i < 40 ? (b ^ c ^ d) + 0x6ed9eba1
                      : i < 60 ? (b & c | b & d | c & d) + 0x8f1bbcdc
                               : (b ^ c ^ d) + 0xca62c1d6;
    uint32_t next = (work[0] << 5 | work[0] >> 27) + choice + work[4] + words[i];
    work[4] = d, work[3] = c, work[2] = b << 30 | b >> 2, work[1] = work[0], work[0] = next;
  }
  struct sha1 digest;
  for (int i = 0; i < 20; i++) digest.bytes[i] = (state[i / 4] + work[i / 4]) >> (24 - 8 * (i % 4));
  return digest;
}

static void read_exactly(int fd, void *into, size_t bytes) {
  for (size_t got = 0; got < bytes;) {
    ssize_t part = read(fd, (uint8_t *)into + got, bytes - got);
    if (part <= 0) errno = part == 0 ? 0 : errno, die("the server closed a new connection");
    got += part;
  }
}

/* In chap-sha1, the scramble is sha1(password) xor sha1(salt, sha1(sha1(password))). */
static void log_in(int fd, const char *greeting) {
  static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  uint8_t salted[40], request[128], *at = request + 5, answer[512];
  for (int i = 0, bits = 0, buffer = 0, size = 0; size < 20; i++) {
    buffer = (buffer << 6 | (int)(strchr(digits, greeting[64 + i]) - digits)) & 0xffff, bits += 6;
    if (bits >= 8) bits -= 8, salted[size++] = buffer >> bits;
  }
  struct sha1 once = sha1(options.password, strlen(options.password)), twice = sha1(once.bytes, 20);
  memcpy(salted + 20, twice.bytes, 20);
  struct sha1 scramble = sha1(salted, 40);
  *at++ = 0x82, *at++ = 0x00, *at++ = 0x07, *at++ = 0x01, *at++ = 0;
  *at++ = 0x82, *at++ = 0x23, at = put_text(at, options.user, strlen(options.user));
  *at++ = 0x21, *at++ = 0x92, at = put_text(at, "chap-sha1", 9);
  *at++ = 0xb4;
  for (int i = 0; i < 20; i++) *at++ = once.bytes[i] ^ scramble.bytes[i];
  put_u32(request, at - request - 5);
  if (write(fd, request, at - request) != at - request) die("AUTH cannot be sent");
  size_t got = 0, prefix, bytes;
  do read_exactly(fd, answer + got++, 1);
  while ((bytes = frame_bytes(answer, got, &prefix)) == 0 && got < sizeof answer);
  struct reader reader = {answer + prefix, answer + bytes, 0};
  struct head header = read_head(&reader);
  for (uint64_t i = 0; i < header.value && !reader.broken; i++) {
    uint64_t name = read_head(&reader).value, value = read_head(&reader).value;
    if (name == 0x00 && value != 0) errno = 0, die("AUTH was refused");
  }
}

static void open_connection(struct connection *connection, int poll) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(options.port)};
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  connection->fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(connection->fd, (struct sockaddr *)&address, sizeof address) < 0) die("no connection");
  int on = 1;
  setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  char greeting[128];
  if (!is_redis()) read_exactly(connection->fd, greeting, sizeof greeting);
  if (!is_redis() && *options.user) log_in(connection->fd, greeting);
  fcntl(connection->fd, F_SETFL, O_NONBLOCK);
  connection->input = malloc(INPUT_BYTES);
  connection->output = malloc(REQUEST_BYTES_MAX * (options.depth + 1));
  connection->slots = calloc(options.depth, sizeof *connection->slots);
  connection->free_slots = calloc(options.depth, sizeof *connection->free_slots);
  for (int i = 0; i < options.depth; i++) connection->free_slots[connection->free_count++] = options.depth - 1 - i;
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
  epoll_ctl(poll, EPOLL_CTL_ADD, connection->fd, &event);
}

static void flush(struct connection *connection, int poll) {
  ssize_t sent = connection->output_bytes > 0 ? write(connection->fd, connection->output, connection->output_bytes) : 0;
  if (sent < 0 && errno != EAGAIN) die("the server closed the connection");
  if (sent < 0) sent = 0;
  connection->output_bytes -= sent;
  memmove(connection->output, connection->output + sent, connection->output_bytes);
  int waits = connection->output_bytes > 0;
  if (waits == connection->waits_for_room) return;
  connection->waits_for_room = waits;
  struct epoll_event event = {.events = waits ? EPOLLIN | EPOLLOUT : EPOLLIN, .data.ptr = connection};
  epoll_ctl(poll, EPOLL_CTL_MOD, connection->fd, &event);
}

/* ---- the run ---- */

static void read_options(int count, char **arguments) {
  for (int i = 1; i < count; i++) {
    char *value = strchr(arguments[i], '=');
    if (value == NULL) errno = 0, die("arguments are NAME=VALUE");
    *value++ = 0;
    const char *name = arguments[i];
    if (!strcmp(name, "port")) options.port = atoi(value);
    else if (!strcmp(name, "connections")) options.connections = atoi(value);
    else if (!strcmp(name, "depth")) options.depth = atoi(value);
    else if (!strcmp(name, "space")) options.space = atoi(value);
    else if (!strcmp(name, "seconds")) options.seconds = atof(value);
    else if (!strcmp(name, "count")) options.count = strtoull(value, NULL, 10);
    else if (!strcmp(name, "keys")) options.keys = strtoull(value, NULL, 10);
    else if (!strcmp(name, "next")) options.next = strtoull(value, NULL, 10);
    else if (!strcmp(name, "user")) options.user = value;
    else if (!strcmp(name, "password")) options.password = value;
    else if (!strcmp(name, "kind")) {
      for (options.kind = 0; options.kind < KEY_KINDS && strcmp(value, key_kind_names[options.kind]);) options.kind++;
      if (options.kind == KEY_KINDS) errno = 0, die("kind is unknown");
    } else if (!strcmp(name, "operation")) {
      for (int j = PING; j <= REDIS_SET; j++)
        if (!strcmp(value, operation_names[j])) options.operation = j, options.operation_name = operation_names[j];
    } else errno = 0, die("an argument with an unknown name");
  }
  errno = 0;
  if (options.operation < 0) die("operation is missing or unknown");
  if (options.connections < 1 || options.depth < 1 || options.keys < 1) die("connections, depth and keys are at least 1");
  if (strlen(options.user) > 31 || strlen(options.password) > 55) die("user or password is too long");
}

int main(int argument_count, char **arguments) {
  read_options(argument_count, arguments);
  random_state ^= options.next * 0x9e3779b97f4a7c15ull;
  if (is_ycsb()) ycsb_prepare(ycsb_mixes[options.operation], options.keys);
  int poll = epoll_create1(0);
  struct connection *connections = calloc(options.connections, sizeof *connections);
  for (int i = 0; i < options.connections; i++) open_connection(&connections[i], poll);

  double began_at = now(), measured_from = began_at, ended_at = 0;
  uint64_t sent = 0, answered = 0, measured = 0;
  int is_measuring = options.count > 0;
  struct epoll_event events[256];
  for (int i = 0; i < options.connections; i++) {
    struct connection *connection = &connections[i];
    for (int j = 0; j < options.depth && (options.count == 0 || sent < options.count); j++, sent++)
      put_request(connection, now());
    flush(connection, poll);
  }
  while (answered < sent) {
    int ready = epoll_wait(poll, events, 256, PATIENCE_MS);
    if (ready == 0) errno = 0, die("no answer for half a minute");
    double time = now();
    if (!is_measuring && time >= began_at + options.warm_up) {
      is_measuring = 1, measured_from = time, measured = 0;
      memset(histogram, 0, sizeof histogram);
    }
    if (options.count == 0 && ended_at == 0 && time >= began_at + options.warm_up + options.seconds) ended_at = time;
    for (int i = 0; i < ready; i++) {
      struct connection *connection = events[i].data.ptr;
      uint64_t answers = events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR) ? read_answers(connection) : 0;
      answered += answers;
      if (ended_at == 0) measured += answers;
      if (answers > 0) time = now();
      for (; answers > 0 && ended_at == 0 && (options.count == 0 || sent < options.count); answers--, sent++)
        put_request(connection, time);
      flush(connection, poll);
    }
  }
  if (ended_at == 0) ended_at = now();

  struct rusage usage;
  getrusage(RUSAGE_SELF, &usage);
  double cpu = usage.ru_utime.tv_sec + usage.ru_stime.tv_sec + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) * 1e-6;
  printf("{\"operation\":\"%s\",\"connections\":%d,\"depth\":%d,\"opsPerSecond\":%.0f,\"p50Ms\":%.3f,\"p99Ms\":%.3f,"
         "\"answers\":%lu,\"errors\":%lu,\"firstError\":\"%s\",\"clientCpuSeconds\":%.3f,\"seconds\":%.3f,\"next\":%lu}\n",
         options.operation_name, options.connections, options.depth,
         ended_at > measured_from ? measured / (ended_at - measured_from) : 0,
         percentile_ms(0.5), percentile_ms(0.99), answered, errors, first_error, cpu, now() - began_at, options.next);
  return 0;
}
