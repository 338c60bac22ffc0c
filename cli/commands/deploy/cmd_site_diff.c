/* site diff compares two versions or directories. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>

#include "changes.h"
#include "cluster_name.h"
#include "colour.h"
#include "deploy_commands.h"
#include "link_mark.h"
#include "place.h"
#include "secret_marks.h"
#include "signed_store_calls.h"
#include "site_check.h"
#include "site_diff.h"
#include "site_place.h"
#include "table.h"
#include "tree_files.h"
#include "versions.h"

static const char *word_or_null(const struct args *args, int i)
{
    return i < args->n_words ? args->words[i] : NULL;
}

static bool is_directory(const char *word)
{
    return word != NULL && number_parse(word, 10, &(int64_t){0}) < 0;
}

/* Infers `keys` again, since `decree secret add` may have marked more than site.conf does. */
static int heed_stored_marks(struct site *s, struct rpc *rpc, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf marks = {0};
    const int r =
        s->without_keys.n > 0 && s->faults.n == 0 ? secret_marks_read(rpc, &marks, reterr) : 0;

    return marks.len > 0 ? site_infer_keys(s, strbuf_bytes(&marks), reterr) : r;
}

/* word: a version, a directory, or NULL. */
static int read_side(struct cli *cli, const struct versions *records, const char *word, size_t back,
    struct site *ret, struct err *reterr)
{
    const struct version_record *record = NULL;
    int r;

    if (is_directory(word)) {
        struct cluster_name name;

        r = cluster_name_read(cli->rpc, &name, reterr);
        if (r != 0) {
            return r;
        }
        r = site_load_older(ret, word, name.text, reterr);
        if (r != 0) {
            return r;
        }
        return heed_stored_marks(ret, cli->rpc, reterr);
    }
    r = word == NULL && back == records->n ? 0
                                           : versions_find(records, word, back, &record, reterr);
    if (r != 0) {
        return r;
    }
    return versions_load(cli->rpc, record, NULL, ret, reterr);
}

/* Versions hold no text of a secret, and a row has none either. */
static void diff_secrets(
    const struct site *before, const struct site *after, json_t *rows, struct strbuf *text)
{
    _cleanup_tree_ struct tree keys = {0};

    tree_add_all(&keys, &before->secrets.values);
    tree_add_all(&keys, &after->secrets.values);
    for (size_t i = 0; i < keys.n; i++) {
        const struct bytes key = keys.entries[i].key;
        const struct key_change k = {.key = key,
            .before = tree_find(&before->secrets.values, key),
            .after = tree_find(&after->secrets.values, key)};
        const bool has_row =
            tree_find(&before->values, key) != NULL || tree_find(&after->values, key) != NULL;

        if (!has_row && !version_secrets_equal(k.before, k.after)) {
            site_diff_value(k, NULL, key, rows, text);
        }
    }
}

/* A secret that takes the place of a value, or gives way to a value, is a change of this key. */
static struct key_change with_secrets(
    struct key_change k, const struct site *before, const struct site *after)
{
    k.before = k.before != NULL ? k.before : tree_find(&before->secrets.values, k.key);
    k.after = k.after != NULL ? k.after : tree_find(&after->secrets.values, k.key);
    return k;
}

/* An apply of a directory leaves the secrets of the version alone. */
static void share_secrets(struct site *directory, const struct site *version)
{
    _cleanup_shaped_ struct shaped secrets = {0};

    for (size_t i = 0; i < version->secrets.values.n; i++) {
        if (site_find_given(directory, version->secrets.values.entries[i].key) == NULL) {
            tree_add(&secrets.values, version->secrets.values.entries[i]);
        }
    }
    tree_add_all(&secrets.shapes, &version->secrets.shapes);
    site_set_secrets(directory, &secrets);
}

static int diff_sites(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_site_ struct site before = {0}, after = {0};
    _cleanup_strbuf_ struct strbuf marks = {0}, text = {0};
    _cleanup_changes_ struct changes c = {0};
    _cleanup_versions_ struct versions records = {0};
    json_auto_t *all = json_pack("{s:[], s:[]}", "files", "values");
    /* A lone directory is the new side. */
    const bool is_lone = args->n_words == 1 && is_directory(args->words[0]);
    const bool is_old_directory = is_directory(word_or_null(args, is_lone));
    const bool is_new_directory = is_directory(word_or_null(args, !is_lone));
    int r = versions_read(cli->rpc, &records, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = secret_marks_read(cli->rpc, &marks, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = read_side(cli, &records, word_or_null(args, is_lone), !is_lone, &before, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = read_side(cli, &records, word_or_null(args, !is_lone), 0, &after, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    strbuf_printf(&marks, "\n%s%s", strbuf_cstr(&before.marks), strbuf_cstr(&after.marks));
    if (is_old_directory != is_new_directory) {
        share_secrets(is_new_directory ? &after : &before, is_new_directory ? &before : &after);
    }
    site_diff_files(&before, &after, false, json_object_get(all, "files"), &text);
    c = changes_between((struct selection){"", true}, &before.values, &after.values, true);
    for (size_t i = 0; i < c.n; i++) {
        site_diff_value(with_secrets(c.list[i], &before, &after), NULL, strbuf_bytes(&marks),
            json_object_get(all, "values"), &text);
    }
    if (!is_old_directory && !is_new_directory) {
        diff_secrets(&before, &after, json_object_get(all, "values"), &text);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(all);
    } else if (text.len == 0) { /* the diff itself stays empty, as that of diff(1) */
        (void)fputs("Nothing differs.\n", stderr);
    } else {
        colour_print_report(strbuf_bytes(&text));
    }
    return text.len > 0 ? EXIT_SAID_NO : EXIT_DONE;
}

static int run_diff(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};

    if (args_has(args, FLAG_RENDERED)) {
        return cmd_site_diff_rendered(cli, args);
    }
    if (args_has(args, FLAG_HOSTS_FROM) || args_has(args, FLAG_SECRETS_FROM)) {
        return cmd_fail(err_set(&e, -EINVAL, "--hosts and --secrets need --rendered"), &e);
    }
    return diff_sites(cli, args);
}

static int run_diff_of_site(struct cli *cli, const struct args *args)
{
    char *words[] = {(char *)site_place_of(args)};

    return diff_sites(cli, &(struct args){.words = words, .n_words = 1});
}

static const struct flag_text diff_flag_texts[] = {
    {FLAG_HOSTS_FROM, "with --rendered: the hosts, as decree hosts -o json prints them"},
    {.help = NULL}};

const struct command cmd_site_diff = {
    .name = "site diff",
    .usage = "[OLD] [NEW]",
    .summary = "compare versions of the site, or a version and a directory",
    .details =
        "Each side is the number of a version, or a directory. A missing side is the current\n"
        "version. Without both it shows the last apply. Exits with 1 if the sides differ.\n"
        "\n"
        "--rendered shows how the hosts' files and commands change. It runs nothing, and\n"
        "masks secrets. It compares a lone directory with the commit of the live version,\n"
        "for which the role _read is enough. Two directories need no login; it then\n"
        "renders each host of --hosts, or else each group.\n",
    .flags = {FLAG(RENDERED), FLAG(HOSTS_FROM), FLAG(SECRETS_FROM)},
    .flag_texts = diff_flag_texts,
    .run = run_diff,
};

const struct command cmd_diff_of_site = {
    .name = "diff", .traits = COMMAND_NEEDS_SITE, .run = run_diff_of_site};
