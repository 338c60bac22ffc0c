/* txn: reads compares and requests from standard input, sends them as one transaction, and prints
 * the branch taken and its replies. On a terminal it prompts for each block. */
#include "commands.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "awaited_write.h"
#include "keys_commands.h"
#include "txn_text.h"

/* A program may keep its pipe open behind the third block, and wait for the answer. */
enum { SILENCE_MS = 1000 };

/* Uses stdio: after a line with a password, its buffer holds the next bytes. */
static void read_blocks(struct strbuf *text, bool prompts)
{
    static const char *const titles[TXN_BLOCKS] = {
        "compares:", "success requests (get, put, del):", "failure requests (get, put, del):"};

    for (size_t i = 0; i < TXN_BLOCKS; i++) {
        bool is_empty = true;

        if (prompts) {
            (void)puts(titles[i]);
            (void)fflush(stdout);
        }
        for (int c; text->len <= TXN_TEXT_BYTES_MAX && (c = getchar_unlocked()) != EOF;) {
            strbuf_append_char(text, (char)c);
            if (c == '\n' && is_empty) {
                break;
            }
            is_empty = c == '\n' || (is_empty && (c == ' ' || c == '\t' || c == '\r'));
        }
    }
}

static void read_rest(struct strbuf *text)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    int flags = fcntl(STDIN_FILENO, F_GETFL);

    (void)fcntl(STDIN_FILENO, F_SETFL, flags | O_NONBLOCK);
    while (text->len <= TXN_TEXT_BYTES_MAX && !feof(stdin) && !ferror(stdin)) {
        uint8_t *room = strbuf_reserve(text, BUFSIZ);

        text->len += fread(room, 1, BUFSIZ, stdin);
        if (ferror(stdin) && errno == EAGAIN) {
            clearerr(stdin);
            if (poll(&input, 1, text->data[text->len - 1] == '\n' ? SILENCE_MS : -1) == 0) {
                break;
            }
        }
    }
    (void)fcntl(STDIN_FILENO, F_SETFL, flags);
}

int txn_read(json_t *request, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    bool is_typed = isatty(STDIN_FILENO) == 1;

    read_blocks(&text, is_typed && isatty(STDOUT_FILENO) == 1);
    if (!is_typed) {
        read_rest(&text);
    }
    return ferror(stdin)
        ? err_set(reterr, -EINVAL, "cannot read standard input: %s", strerror(errno))
        : txn_text_read(request, strbuf_bytes(&text), reterr);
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

static void print_reply(const struct cli *cli, const json_t *reply)
{
    (void)printf("%s\n", v3_bool(reply, "succeeded") ? "SUCCESS" : "FAILURE");
    v3_for_each (response, json_object_get(reply, "responses")) {
        print_response(cli, response);
    }
}

static int run_txn(struct cli *cli, const struct args *args)
{
    json_auto_t *request = json_object();
    _cleanup_err_ struct err e = {0};
    int r = txn_read(request, &e);

    return r != 0 ? cmd_fail(r, &e) : awaited_write(cli, args, WRITE_TXN, request, write_send, print_reply);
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
               "SUCCESS or FAILURE and the replies. Exits with 1 when a compare does not hold.\n"
               "Without compares, begin with an empty line. # begins a comment.\n",
    .flags = {ARRIVAL_FLAGS},
    .run = run_txn,
};
