/* txn: reads compares and requests from standard input, sends them as one transaction, and prints
 * the branch taken and its replies. On a terminal it prompts for each block. */
#include "commands.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "txn_parse.h"

typedef int (*line_parser)(const char *line, json_t **ret, struct err *reterr);

struct reader {
    char *line; /* owned; getline's */
    size_t cap;
    int number; /* of the line, from 1 */
    bool prompts;
};

/* Reads lines up to an empty line, and appends them to an array. */
static int read_block(
    struct reader *in, const char *title, line_parser parse, json_t *block, struct err *reterr)
{
    if (in->prompts) {
        (void)printf("%s\n", title);
        (void)fflush(stdout);
    }
    for (;;) {
        ssize_t len = getline(&in->line, &in->cap, stdin);
        json_t *item = NULL;
        int err;

        in->number++;
        if (len > 0 && in->line[len - 1] == '\n') {
            in->line[--len] = 0;
        }
        if (len <= 0 || in->line[strspn(in->line, " \t\r")] == 0) {
            break;
        }
        err = parse(in->line, &item, reterr);
        if (err < 0) {
            err_prefix(reterr, "standard input, line %d", in->number);
            return err;
        }
        json_array_append_new(block, item);
    }
    return 0;
}

int txn_read(json_t *request, struct err *reterr)
{
    static const struct {
        const char *field, *title;
        line_parser parse;
    } blocks[] = {
        {"compare", "compares:", txn_parse_compare},
        {"success", "success requests (get, put, del):", txn_parse_request},
        {"failure", "failure requests (get, put, del):", txn_parse_request},
    };
    struct reader in = {.prompts = isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1};
    size_t lines = 0;
    int r = 0;

    for (size_t i = 0; i < ARRAY_SIZE(blocks) && r == 0; i++) {
        json_t *block = json_array();

        json_object_set_new(request, blocks[i].field, block);
        r = read_block(&in, blocks[i].title, blocks[i].parse, block, reterr);
        lines += json_array_size(block);
    }
    free(in.line);
    if (r == 0 && lines == 0) {
        r = err_set(reterr, -EINVAL, "nothing to do: standard input is empty; see decree help txn");
    }
    return r;
}

void txn_add_nested(json_t *list, json_t *operation_consume)
{
    enum { GROUP_MAX = 100 }; /* the rest of TXN_OPS_MAX is for the groups themselves */
    const json_t *last = json_array_get(list, json_array_size(list) - 1);
    json_t *group = json_object_get(json_object_get(last, "request_txn"), "success");

    if (group == NULL || json_array_size(group) == GROUP_MAX) {
        group = json_array();
        json_array_append_new(list, json_pack("{s:{s:o}}", "request_txn", "success", group));
    }
    json_array_append_new(group, operation_consume);
}

static void print_response(const struct cli *cli, const json_t *response)
{
    static const struct args plain = {0};
    const json_t *part;

    (void)printf("\n");
    if ((part = json_object_get(response, "response_put")) != NULL) {
        kv_print_put(cli, part);
    } else if ((part = json_object_get(response, "response_range")) != NULL) {
        kv_print_range(cli, &plain, part);
    } else if ((part = json_object_get(response, "response_delete_range")) != NULL) {
        kv_print_del(cli, part);
    }
}

static int run_txn(struct cli *cli, const struct args *args _unused_)
{
    json_auto_t *request = json_object(), *reply = NULL;
    _cleanup_err_ struct err e = {0};
    bool succeeded;
    int r = txn_read(request, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = cmd_call(cli, V3_WRITE, "/kv/txn", TAKE_PTR(request), &reply);
    if (r != 0) {
        return r;
    }
    succeeded = v3_bool(reply, "succeeded");
    if (cli->format != OUTPUT_JSON) {
        (void)printf("%s\n", succeeded ? "SUCCESS" : "FAILURE");
        v3_for_each (response, json_object_get(reply, "responses")) {
            print_response(cli, response);
        }
    }
    return succeeded ? EXIT_DONE : EXIT_SAID_NO;
}

const struct command cmd_txn = {
    .name = "txn",
    .usage = "< FILE",
    .summary = "compare and change several keys in one step",
    .details = "Reads three blocks from standard input, each ended by an empty line: compares,\n"
               "the requests if all compares hold, and the requests if not. For example\n"
               "\n"
               "  mod(\"/app/color\") > \"0\"\n"
               "  value(\"/app/lock\") = \"free\"\n"
               "\n"
               "  put /app/lock taken\n"
               "  get --prefix /app/\n"
               "\n"
               "  get /app/lock\n"
               "\n"
               "Compares: create, mod, version, value, lease of a key with =, !=, < or >. Prints\n"
               "SUCCESS or FAILURE and the replies. Ends with 1 when a compare does not hold.\n",
    .run = run_txn,
};
