/* Sends a client's bytes to the API server, which has a store in memory behind it. The bytes choose
 * HTTP/1.1 or HTTP/2. They arrive in pieces of random sizes, because buffers move and grow between
 * two reads. Replies with two keys or more arrive in parts. For half of the inputs, a single stream
 * is enough to lend the session of HTTP/2 to a worker. At the end nothing of the client may be
 * left. */
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "api.h"
#include "api_env.h"
#include "before_sleep.h"
#include "fake_store.h"
#include "grpc.h"
#include "log.h"
#include "method.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { TURNS_MAX = 200, PIECE_BITS = 12 /* pieces of up to 4 KiB */ };

static uv_loop_t loop;
static struct store *store;
static struct api *api;
static unsigned idle_handles;
static struct before_sleep before_sleep;
static struct sockaddr_un address = {.sun_family = AF_UNIX};

static void remove_socket(void)
{
    (void)unlink(address.sun_path);
}

static bool flush(void *data)
{
    (void)data;
    return api_flush(api);
}

static void start(void)
{
    _cleanup_err_ struct err err = {0};
    _cleanup_free_ char *url = NULL;
    struct bound_socket socket;

    (void)signal(SIGPIPE, SIG_IGN);
    log_set_level(LOG_LEVEL_ERROR);
    (void)uv_loop_init(&loop);
    store = fake_store_new(&loop);
    fake_store_set_part_kvs(store, 1);
    api = api_new(&loop, store, NULL);
    before_sleep_start(&before_sleep, &loop, flush, NULL);
    (void)snprintf(
        address.sun_path, sizeof(address.sun_path), "/tmp/decree-fuzz-%d.sock", (int)getpid());
    url = xasprintf("unix://%s", address.sun_path);
    decree_assert(bound_socket_open(url, ADDRESS_CLIENT_URL, &socket, &err) == 0);
    decree_assert(api_listen(api, &socket, API_ALL, &err) == 0);
    idle_handles = api_http(api)->refs;
    (void)atexit(remove_socket);
}

static void drop(int fd)
{
    char answer[65536];

    while (recv(fd, answer, sizeof(answer), MSG_DONTWAIT) > 0) {}
}

/* The seed of the pieces comes from the input, so an input always arrives in the same pieces. */
static uint64_t hash(const uint8_t *data, size_t size)
{
    uint64_t h = 0xcbf29ce484222325; /* FNV-1a */

    for (size_t i = 0; i < size; i++) {
        h = (h ^ data[i]) * 0x100000001b3;
    }
    return h;
}

/* Small and large sizes are equally frequent. */
static size_t next_piece(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return 1 + (size_t)(*seed >> 33) % ((size_t)2 << (*seed >> 60) % PIECE_BITS);
}

/* Waits for the workers, so that an input always takes the same way. */
static void turn(void)
{
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    while (api_http(api)->decoder.running != NULL || api_http(api)->refs > idle_handles) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t seed = hash(data, size);
    int fd;

    if (api == NULL) {
        start();
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    decree_assert(connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0);
    for (size_t at = 0; at < size;) {
        size_t piece = next_piece(&seed);
        ssize_t n = send(fd, data + at, MIN(size - at, piece), MSG_DONTWAIT | MSG_NOSIGNAL);

        turn();
        drop(fd);
        if (n < 0) {
            break;
        }
        at += (size_t)n;
    }
    for (int i = 0; i < 5; i++) {
        turn();
        drop(fd);
    }
    (void)close(fd);
    for (int i = 0; i < TURNS_MAX &&
         (api_http(api)->n_conns > 0 || api_http(api)->config.hooks->is_busy(api_http(api)));
         i++) {
        turn();
    }
    decree_assert(api_http(api)->n_conns == 0 && api_http(api)->n_exchanges == 0 &&
        api_http(api)->room.large_bytes == 0 && fake_store_calls(store) == 0);
    return 0;
}
