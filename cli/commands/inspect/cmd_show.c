/* show: lists or prints the files of a host, as the live version renders them. */
#include "hint.h"
#include "host_view.h"
#include "inspect_commands.h"
#include "table.h"

static void print_files(const json_t *files)
{
    _cleanup_table_ struct table *t = table_new("FILE|SERVICE|FROM?");

    v3_for_each (file, files) {
        table_addf(t, "%s", v3_text(file, "dest"));
        table_addf(t, "%s", v3_text(file, "service"));
        table_addf(t, "%s", v3_text(file, "source"));
    }
    table_print(t, stdout);
}

static void print_file(const struct cli *cli, const json_t *file)
{
    text_print(bytes_str(v3_text(file, "contents")), cli->terminal);
    (void)fflush(stdout);
    v3_for_each (note, json_object_get(file, "notes")) {
        hint_printf(stderr, "note: %s\n", json_string_value(note));
    }
}

static int read_view(struct cli *cli, const struct args *args, json_t **ret, struct err *reterr)
{
    _cleanup_live_site_ struct live_site live = {0};
    struct host_place at = {.path = args->n_words > 1 ? args->words[1] : NULL};
    int r = live_site_read(&live, cli->rpc, reterr);

    if (r != 0) {
        return r;
    }
    r = live_site_find_host(&live, args->words[0], &at.host, reterr);
    if (r != 0) {
        return r;
    }
    if (at.path == NULL) {
        *ret = host_view_files(&live, at.host);
        return 0;
    }
    r = host_view_read(&live, cli->rpc, at, ret, reterr);
    if (r == 0 && *ret == NULL) {
        return err_set(reterr, CMD_SAID_NO,
            "the live version gives %s no file %s; see decree show %s", args->words[0], at.path,
            args->words[0]);
    }
    return r;
}

static int run_show(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *view = NULL;
    const int r = read_view(cli, args, &view, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(view);
    } else if (args->n_words == 1) {
        print_files(view);
    } else {
        print_file(cli, view);
    }
    return EXIT_DONE;
}

const struct command cmd_show = {
    .name = "show",
    .usage = "HOST [PATH]",
    .summary = "list the files that the live version gives a host, or print one of them",
    .details =
        "Renders the file from the store, and asks no host. A note says when the host's own\n"
        "file may differ. Needs the role root or _deploy. Secrets are masked.\n",
    .traits = COMMAND_MULTIPLEXES,
    .run = run_show,
};
