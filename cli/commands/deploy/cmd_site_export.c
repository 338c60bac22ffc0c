/* site export writes the files of a version into a new directory. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>

#include "changes.h"
#include "cluster_name.h"
#include "colour.h"
#include "deploy_commands.h"
#include "export_note.h"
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

static void delete_marked(
    const struct tree *values, struct bytes marks, bool of_defaults, struct tree *ret)
{
    for (size_t i = 0; i < values->n; i++) {
        const struct tree_entry *e = &values->entries[i];

        if (site_is_default(e) == of_defaults && secret_is_marked(marks, e->key)) {
            tree_add(
                ret, (struct tree_entry){.key = e->key, .source = e->source, .is_deleted = true});
        }
    }
}

/* Finds the edits to take all secrets out of the files, or to add the values of --secrets. */
static int edit_secrets(
    struct cli *cli, const struct site *s, bool are_wanted, struct shaped *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf marks = {0};
    const struct tree *outside = &s->secrets.values;
    int r;

    if (are_wanted) {
        tree_add_all(&ret->shapes, &s->secrets.shapes);
        return values_read(cli->rpc, outside, &ret->values, reterr);
    }
    r = secret_marks_read(cli->rpc, &marks, reterr);
    delete_marked(&s->values, strbuf_bytes(&marks), false, &ret->values);
    delete_marked(&s->defaults.values, strbuf_bytes(&marks), true, &ret->values);
    if (ret->values.n + outside->n > 0) {
        (void)fprintf(stderr,
            "decree: secret values are left out (%zu); --with-secrets adds them\n",
            ret->values.n + outside->n);
    }
    return r;
}

/* A version stores each link of a tree as a file with a marked name. */
static int restore_links(const struct tree *files, const char *top, struct err *reterr)
{
    _cleanup_close_ int fd = open(top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) {
        return err_set(reterr, -EINVAL, "cannot open %s: %s", top, strerror(errno));
    }
    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        const char *marked = (const char *)e->key.data;
        _cleanup_free_ char *name = NULL;
        int rc;

        if (!path_has_link_mark(marked)) {
            continue;
        }
        name = xstrndup(marked, e->key.len - strlen(SITE_LINK_MARK));
        rc = site_write_file(fd, name, e->value, PLACE_LINK_MODE);
        if (rc == 0 && unlinkat(fd, marked, 0) < 0) {
            rc = -errno;
        }
        if (rc < 0) {
            return err_set(
                reterr, -EINVAL, "cannot make the link %s/%s: %s", top, name, strerror(-rc));
        }
    }
    return 0;
}

/* A forged version could also reach these names by a link, or by their case. */
static bool may_list_signers(const char *path)
{
    _cleanup_free_ char *name =
        xstrndup(path, strlen(path) - (path_has_link_mark(path) ? strlen(SITE_LINK_MARK) : 0));

    if (strcasecmp(name, SITE_SIGNERS_FILE) == 0 ||
        strcasecmp(name, SITE_CLUSTERS_DIRECTORY) == 0) {
        return true;
    }
    return fnmatch(SITE_CLUSTERS_DIRECTORY "/*." SITE_SIGNERS_FILE, name,
               FNM_PATHNAME | FNM_CASEFOLD) == 0;
}

/* The signers of a directory decide which version an apply trusts. Returns whether it had any. */
static bool drop_signers(struct tree *files)
{
    const size_t n = files->n;

    for (size_t i = 0; i < n; i++) {
        files->entries[i].is_deleted = may_list_signers((const char *)files->entries[i].key.data);
    }
    (void)tree_sort(files);
    return files->n < n;
}

/* An unsigned write deletes the statements, but not their history. */
static bool is_signing_on(struct rpc *rpc)
{
    _cleanup_signed_store_ struct signed_store store = {0};

    (void)signed_store_read(&store, rpc, NULL, NULL);
    return statements_newest(&store.history)->purpose == STATEMENT_FOR_APPLY;
}

static int run_export(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_site_ struct site s = {0};
    _cleanup_shaped_ struct shaped edits = {0};
    _cleanup_versions_ struct versions records = {0};
    const struct version_record *record = NULL;
    int r = versions_read(cli->rpc, &records, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = versions_find(&records, args->n_words > 1 ? args->words[1] : NULL, 0, &record, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = versions_load(cli->rpc, record, NULL, &s, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = edit_secrets(cli, &s, args_has(args, FLAG_WITH_SECRETS), &edits, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (s.clusters.n > 1) {
        (void)fputs("decree: the export lacks the values of the site's other clusters\n", stderr);
    }
    site_values_edit(&s, &edits);
    site_drop_own_files(&s);
    if (drop_signers(&s.files) || is_signing_on(cli->rpc)) {
        (void)fputs("warning: nothing verifies this export, so it has no file " SITE_SIGNERS_FILE
                    ". Add your own copy of that file, "
                    "and read the output of decree apply before you agree\n",
            stderr);
    }
    export_note_add(record, &s.files);
    r = tree_files_write(&s.files, args->words[0], TREE_FORMAT_DIR, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = restore_links(&s.files, args->words[0], &e);
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

const struct command cmd_site_export = {
    .name = "site export",
    .usage = "DIRECTORY [VERSION]",
    .summary = "write the files of the site into a new directory",
    .flags = {FLAG(WITH_SECRETS)},
    .run = run_export,
};
