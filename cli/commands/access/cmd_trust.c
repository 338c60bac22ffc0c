/* ca: the commands for a cluster with its own CA. */
#include <inttypes.h>
#include <stdio.h>

#include "access_commands.h"
#include "cert.h"
#include "hint.h"
#include "joining.h"

#define AFTER_ROTATION                                                                             \
    "All tokens for joining end with the old CA, and hosts accept no restore with the old\n"       \
    "DATA-DIR/" CREDENTIALS_DIR                                                                    \
    "/authority. The packages make a new backup; else run: decree backup save\n"

static void print_ca(const struct cli *cli _unused_, const json_t *reply)
{
    _cleanup_free_ char *ca = cert_first(v3_text(reply, "cas"), 1);

    (void)fputs(ca, stdout);
}

static void print_rotated(const struct cli *cli _unused_, const json_t *reply)
{
    hint_printf(stdout, 
        "The cluster has CA %" PRIu64 " now. Members use it at once, and agents within five "
        "minutes.\nOther clients go on working; decree ca show prints the new CA for them.\n",
        v3_uint(reply, "generation"));
    (void)fputs(AFTER_ROTATION, stdout);
}

static int run_rotate(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *present = NULL;
    int r = rpc_call(cli->rpc, V3_READ, "/auth/ca", json_object(), &present, &e);

    return r != 0
        ? cmd_fail(r, &e)
        : cmd_call_print(cli, V3_HARMLESS, "/auth/ca/rotate",
              json_pack("{s:o}", "generation", v3_from_uint(v3_uint(present, "generation"))),
              print_rotated);
}

const struct command cmd_ca_show = {
    .name = "ca show",
    .summary = "print the certificate of the cluster's own CA, for --cacert",
    .call = {V3_READ, "/auth/ca", .print = print_ca},
};

const struct command cmd_ca_rotate = {
    .name = "ca rotate",
    .summary = "replace the cluster's own CA, while everything goes on",
    .run = run_rotate,
};
