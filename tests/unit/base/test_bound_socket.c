/* Unix sockets of a store that is starting, and of one that died. */
#include "bound_socket.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "unit.h"

struct place {
    char dir[32], url[64];
};

static struct place place_new(void)
{
    struct place p = {.dir = "/tmp/decree-socket-XXXXXX"};

    assert_non_null(mkdtemp(p.dir));
    (void)snprintf(p.url, sizeof(p.url), "unix://%s/s", p.dir);
    return p;
}

TEST(bound_socket, a_second_process_does_not_take_the_file)
{
    struct place p = place_new();
    struct bound_socket first, second;
    _cleanup_err_ struct err e = {0};

    assert_int_equal(bound_socket_open(p.url, ADDRESS_CLIENT_URL, &first, &e), 0);
    assert_int_equal(bound_socket_open(p.url, ADDRESS_CLIENT_URL, &second, &e), -EADDRINUSE);
    assert_non_null(strstr(e.text, "another process serves it"));
    assert_int_equal(access(first.path, F_OK), 0);
    bound_socket_close(&first);
    assert_int_equal(rmdir(p.dir), 0); /* its file is gone as well */
}

TEST(bound_socket, the_file_of_a_dead_process_is_replaced)
{
    struct place p = place_new();
    struct bound_socket dead, next;
    _cleanup_err_ struct err e = {0};

    assert_int_equal(bound_socket_open(p.url, ADDRESS_CLIENT_URL, &dead, &e), 0);
    (void)close(dead.fd);
    assert_int_equal(bound_socket_open(p.url, ADDRESS_CLIENT_URL, &next, &e), 0);
    bound_socket_close(&next);
    free(dead.url);
    free(dead.path);
    assert_int_equal(rmdir(p.dir), 0);
}

TEST_MAIN(UNIT(bound_socket, a_second_process_does_not_take_the_file),
    UNIT(bound_socket, the_file_of_a_dead_process_is_replaced))
