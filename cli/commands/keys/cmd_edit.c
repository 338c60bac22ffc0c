/* decree edit: writes a value or a tree into a draft, runs the editor, and commits the changes. The
 * draft lies in a private directory, as do the editor's own copies. A changed draft is removed only
 * after the store has confirmed the changes. */
#include "commands.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/wait.h>

#include "changes.h"
#include "denial.h"
#include "file.h"
#include "hint.h"
#include "keys_commands.h"
#include "tree_store.h"
#include "tree_text.h"

struct edit {
    struct selection selection;
    struct tree before;
    struct tree_secrets secrets; /* of a tree; a single key is asked for by name */
    struct strbuf shown, saved;  /* the draft before and after the editor */
    bool has_added_newline;      /* editors end the last line, but most values do not */
    char *directory, *path;      /* owned */
};

static void edit_deinit(struct edit *x)
{
    tree_deinit(&x->before);
    tree_secrets_deinit(&x->secrets);
    strbuf_deinit(&x->shown);
    strbuf_deinit(&x->saved);
    free(x->directory);
    free(x->path);
}

static bool ends_with(struct bytes b, uint8_t c)
{
    return b.len != 0 && b.data[b.len - 1] == c;
}

static int draft_write(struct edit *x, struct err *reterr)
{
    const char *tmp = getenv("TMPDIR"), *name = x->selection.is_prefix ? "tree.yaml" : "value";

    if (x->selection.is_prefix) {
        (void)tree_drop_leased(&x->before);
        tree_secrets_drop(&x->secrets, x->selection, &x->before);
        tree_text_yaml(&x->before, &x->shown);
    } else if (x->before.n != 0) {
        strbuf_append_bytes(&x->shown, x->before.entries[0].value);
    } else if (ends_with(bytes_str(x->selection.key), '/')) {
        return err_set(reterr, -EINVAL, "to edit the keys below %s add --prefix", x->selection.key);
    }
    x->has_added_newline = !ends_with(strbuf_bytes(&x->shown), '\n');
    strbuf_append_str(&x->shown, x->has_added_newline ? "\n" : "");
    /* Unlike /tmp, /var/tmp survives a reboot. */
    x->directory =
        xasprintf("%s/decree-edit-XXXXXX", tmp != NULL && tmp[0] == '/' ? tmp : "/var/tmp");
    if (mkdtemp(x->directory) == NULL) {
        return err_because(reterr, -errno, "cannot create %s", x->directory);
    }
    x->path = xasprintf("%s/%s", x->directory, name);
    return file_save(x->directory, name, strbuf_bytes(&x->shown), reterr);
}

/* By custom the variables hold a command for the shell, such as "code --wait". */
static int run_editor(const char *path, struct err *reterr)
{
    static const char script[] = "eval \"exec ${VISUAL:-${EDITOR:-vi}}\" '\"$1\"'";
    /* Ctrl-C is for the editor. */
    sighandler_t on_interrupt = signal(SIGINT, SIG_IGN), on_quit = signal(SIGQUIT, SIG_IGN);
    int status = -1;
    pid_t pid = fork();

    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    (void)signal(SIGINT, on_interrupt);
    (void)signal(SIGQUIT, on_quit);
    if (pid == 0) {
        (void)execl("/bin/sh", "sh", "-c", script, "decree", path, (char *)NULL);
        _exit(EXIT_INTERNAL);
    }
    return status == 0 ? 0
                       : err_set(reterr, -ECANCELED,
                             "the editor (VISUAL, EDITOR or vi) has failed, so nothing is written");
}

static int draft_parse(const struct edit *x, struct tree *ret, struct err *reterr)
{
    int r;

    if (!x->selection.is_prefix) {
        tree_add(ret, (struct tree_entry){.value = strbuf_bytes(&x->saved)});
        return 0;
    }
    r = tree_text_read(ret, strbuf_bytes(&x->saved), x->path, reterr);
    r = r != 0 ? r : tree_text_place(ret, x->selection.key, x->path, reterr);
    return r != 0 || ret->n != 0
        ? r
        : err_set(reterr, -EINVAL,
              "no keys are left, so nothing is written; decree del --prefix deletes a tree");
}

/* Are the shown keys still as they were? Keys with a lease may come and go in a tree. */
static bool is_current(const struct edit *x, const struct tree *now)
{
    size_t shown = 0;

    for (size_t i = 0; i < now->n; i++) {
        if (x->selection.is_prefix && now->entries[i].is_leased) {
            continue;
        }
        if (now->entries[i].revision > x->before.revision) {
            return false;
        }
        shown += !tree_secrets_hide(&x->secrets, x->selection, now->entries[i].key);
    }
    return shown == x->before.n;
}

static int draft_commit(
    const struct edit *x, const struct cli *cli, const struct args *args, struct err *reterr)
{
    _cleanup_tree_ struct tree now = {0}, wanted = {0};
    _cleanup_changes_ struct changes c = {0};
    int r = draft_parse(x, &wanted, reterr);

    r = r != 0 ? r : tree_store_read(&now, cli->rpc, x->selection, 0, reterr);
    if (r != 0) {
        return r;
    }
    if (!is_current(x, &now)) {
        return err_set(reterr, CMD_SAID_NO,
            "somebody has changed \"%s\" since revision %" PRId64 ", so nothing is written",
            x->selection.key, x->before.revision);
    }
    tree_secrets_spare(&x->secrets, x->selection, &now, &wanted);
    c = changes_between(x->selection, &now, &wanted, true);
    return changes_apply(&c, cli, args, reterr);
}

/* As a word for the shell. The caller's. */
static char *quoted(const char *text)
{
    struct strbuf word = {0};

    strbuf_append_char(&word, '\'');
    for (; *text != '\0'; text++) {
        strbuf_printf(&word, "%c%s", *text, *text == '\'' ? "\\''" : "");
    }
    strbuf_append_char(&word, '\'');
    return strbuf_take_cstr(&word);
}

static void draft_keep(const struct edit *x)
{
    _cleanup_free_ char *key = quoted(x->selection.key), *path = quoted(x->path);
    bool is_tree = x->selection.is_prefix;

    hint_printf(stderr,
        "Your edit is kept. To compare it with the store, and to write it:\n"
        "  decree diff %s%s --file %s\n"
        "  decree %s %s %s %s\n",
        is_tree ? "--prefix " : "", key, path, is_tree ? "import" : "put", key,
        is_tree ? "--prune" : "--file", path);
}

/* Takes the added newline out of the file as well, so that a kept draft is the exact value. */
static int draft_read(struct edit *x, bool *ret_is_changed, struct err *reterr)
{
    int r = file_read(x->path, INPUT_BYTES_MAX, &x->saved, reterr);

    *ret_is_changed = r < 0 || !bytes_eq(strbuf_bytes(&x->saved), strbuf_bytes(&x->shown));
    if (r == 0 && x->has_added_newline && ends_with(strbuf_bytes(&x->saved), '\n') &&
        truncate(x->path, (off_t)--x->saved.len) < 0) {
        return err_because(reterr, -errno, "cannot write %s", x->path);
    }
    return r;
}

static int run_edit(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_(edit_deinit) struct edit x = {
        .selection = {args->words[0], args_has(args, FLAG_PREFIX)}};
    bool is_changed;
    int exit_code, r = selection_check_directory(x.selection, &e);

    r = r != 0 ? r : tree_store_read(&x.before, cli->rpc, x.selection, 0, &e);
    r = denial_advise(cli, r, (struct denied_keys){x.selection, .writes = true}, &e);
    r = r != 0 || !x.selection.is_prefix ? r : tree_secrets_read(&x.secrets, cli->rpc, args, &e);
    r = r != 0 ? r : draft_write(&x, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = run_editor(x.path, &e);
    if (r != 0) {
        (void)draft_read(&x, &is_changed, NULL);
    } else {
        r = draft_read(&x, &is_changed, &e);
    }
    if (r == 0) {
        r = is_changed ? draft_commit(&x, cli, args, &e)
                       : changes_apply(&(struct changes){0}, cli, args, &e);
    }
    exit_code = r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
    if (r != 0 && is_changed) {
        draft_keep(&x);
    } else if (unlink(x.path) < 0 || rmdir(x.directory) < 0) {
        (void)fprintf(stderr, "decree: the editor has left files in %s\n", x.directory);
    }
    return exit_code;
}

const struct command cmd_edit = {
    .name = "edit",
    .usage = "KEY",
    .summary = "change a value, or a tree as YAML, in your editor",
    .details =
        "Runs VISUAL, EDITOR or vi, and writes the changes in one transaction. Exits with 1 if\n"
        "somebody else has changed the keys meanwhile. After any failure your text stays in\n"
        "a file below TMPDIR or /var/tmp.\n",
    .flags = {FLAG(PREFIX), FLAG(IN_PARTS), FLAG(WITH_SECRETS)},
    .run = run_edit,
};
