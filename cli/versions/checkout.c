/* packaging/macos/decree asks each question that has a name here in the same words. */
#include "checkout.h"

#include <sys/utsname.h>

#include "escape.h"
#include "export_note.h"
#include "file.h"
#include "git_call.h"
#include "link_mark.h"
#include "login_variable.h"

constexpr size_t ANCESTORS_MAX = 100; /* in the record of a version */
constexpr size_t COMMITS_MAX = 5000;  /* a longer history counts as shallow */
constexpr size_t NAMED_FILES_MAX = 200;

/* ---- the directory ---- */

static const char *read_place(struct arena *a, const char *directory)
{
    _cleanup_free_ char *path = realpath(directory, nullptr), *escaped = nullptr;
    _cleanup_strbuf_ struct strbuf place = {};
    struct utsname machine = {};

    if (!git_read_sent(directory, "place", &place)) {
        (void)uname(&machine);
        strbuf_printf(&place, "%s:%s", machine.nodename, path != nullptr ? path : directory);
    }
    escaped = text_escaped(strbuf_bytes(&place));
    return text_keep(a, escaped);
}

static bool is_switched_on(const char *variable)
{
    const char *value = getenv(variable);

    if (value == nullptr || value[0] == '\0') {
        return false;
    }
    return strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0;
}

/* The script for macOS passes each login in the variable, so it sets CI for a job. */
static bool is_job(void)
{
    return is_switched_on("CI") || (is_switched_on(LOGIN_VARIABLE) && !git_is_sent());
}

static bool lies_in_repository(const char *directory)
{
    _cleanup_free_ char *path = realpath(directory, nullptr);

    if (git_is_sent() || getenv("GIT_DIR") != nullptr) {
        return true;
    }
    for (char *end = path != nullptr ? strchr(path, '\0') : nullptr; end != nullptr;
        end = strrchr(path, '/')) {
        *end = '\0';
        if (file_exists(path, ".git")) {
            return true;
        }
    }
    return false;
}

/* ---- the commit ---- */

static enum git_status list_commits(
    const char *directory, size_t n_max, struct strbuf *ret, struct err *reterr)
{
    _cleanup_free_ char *limit = xasprintf("--max-count=%zu", n_max);
    const struct git_call call = {directory,
        GIT_WORDS("rev-list", "--timestamp", "--parents", limit, "HEAD", "--"), .name = "commits"};

    return git_call(call, ret, reterr);
}

static enum git_status list_files(const char *directory, struct strbuf *ret, struct err *reterr)
{
    const struct git_call call = {
        directory, GIT_WORDS("ls-tree", "-r", "-z", "HEAD"), .name = "files"};

    return git_call(call, ret, reterr);
}

/* A clone of depth 1 has no ancestors, but its commit still names its parents. */
static void add_parents(const char *directory, struct strbuf *ancestors)
{
    const struct git_call call = {
        directory, GIT_WORDS("cat-file", "commit", "HEAD"), .name = "commit"};
    _cleanup_strbuf_ struct strbuf commit = {};

    (void)git_call(call, &commit, nullptr);
    for (struct bytes rest = strbuf_bytes(&commit); rest.len > 0 && rest.data[0] != '\n';) {
        struct bytes line = bytes_cut(&rest, '\n');

        if (bytes_is(bytes_cut(&line, ' '), "parent") && line.len >= GIT_ID_DIGITS) {
            strbuf_printf(ancestors, " %.*s", GIT_ID_DIGITS, (const char *)line.data);
        }
    }
}

static void take_commits(
    struct arena *a, const char *directory, struct bytes commits, struct checkout *own)
{
    _cleanup_strbuf_ struct strbuf ancestors = {};

    for (size_t i = 0; i < ANCESTORS_MAX && commits.len > 0; i++) {
        struct bytes line = bytes_cut(&commits, '\n');
        const struct bytes time = bytes_cut(&line, ' '), id = bytes_cut(&line, ' ');

        if (i == 0) {
            own->time_s = strtoll((const char *)arena_copy(a, time).data, nullptr, 10);
            own->commit = (const char *)arena_copy(a, id).data;
        } else if (id.len >= GIT_ID_DIGITS) {
            strbuf_printf(&ancestors, " %.*s", GIT_ID_DIGITS, (const char *)id.data);
        }
    }
    if (ancestors.len == 0) {
        add_parents(directory, &ancestors);
    }
    own->ancestors = text_keep(a, strbuf_cstr(&ancestors));
}

static bool has_no_commit_yet(const char *directory)
{
    const struct git_call call = {
        directory, .words = GIT_WORDS("rev-parse", "-q", "--verify", "HEAD")};

    return git_call(call, nullptr, nullptr) == GIT_SAID_NO;
}

static void describe_commit(struct arena *a, const char *directory, struct checkout *own)
{
    _cleanup_free_ char *tree = git_call_line(
        (struct git_call){directory, GIT_WORDS("rev-parse", "HEAD:./"), .name = "tree"});
    _cleanup_free_ char *subject = git_call_line((struct git_call){directory,
        GIT_WORDS("log", "-1", "--no-show-signature", "--format=%s"), .name = "subject"});

    own->tree = git_is_id(tree) ? text_keep(a, tree) : "";
    own->subject = text_keep(a, subject);
}

/* ---- the differences from the commit ---- */

static bool is_in_site(const struct tree *files, const char *path)
{
    _cleanup_free_ char *link = xasprintf("%s" SITE_LINK_MARK, path);
    struct bytes name = bytes_str(path);

    /* git lists a repository within the site as a single path, with a slash. */
    name.len -= name.len > 0 && name.data[name.len - 1] == '/';
    return tree_has_at_or_below(files, name) || tree_find(files, bytes_str(link)) != nullptr;
}

/* An untracked or ignored file counts only if it is a part of the site. */
static bool read_edits(struct arena *a, const char *directory, const struct tree *files,
    struct texts *ret, struct err *reterr)
{
    const struct git_call changed = {directory,
        GIT_WORDS("diff", "--name-only", "-z", "--no-renames", "--relative",
            "--ignore-submodules=none", "HEAD", "--", "."),
        .name = "changed"};
    const struct git_call others = {
        directory, GIT_WORDS("ls-files", "--others", "-z", "."), .name = "others"};
    _cleanup_strbuf_ struct strbuf tracked = {}, untracked = {};

    if (git_call(changed, &tracked, reterr) != GIT_DONE ||
        git_call(others, &untracked, reterr) != GIT_DONE) {
        return false;
    }
    for (struct bytes rest = strbuf_bytes(&tracked); rest.len > 0;) {
        texts_add(a, ret, (const char *)arena_copy(a, bytes_cut(&rest, '\0')).data);
    }
    for (struct bytes rest = strbuf_bytes(&untracked); rest.len > 0;) {
        const struct bytes item = bytes_cut(&rest, '\0');
        _cleanup_free_ char *path = xstrndup((const char *)item.data, item.len);

        if (is_in_site(files, path)) {
            texts_add(a, ret, path);
        }
    }
    return true;
}

/* Says no if the submodule lacks the commit that HEAD names for it, also if it is not checked out.
 * The script for macOS sends a file with the id of each commit that a submodule has. */
static enum git_status ask_submodule(
    const char *directory, struct git_file submodule, struct err *reterr)
{
    _cleanup_free_ char *path =
        xasprintf("%s/%.*s", directory, (int)submodule.path.len, (const char *)submodule.path.data);
    _cleanup_free_ char *id = xstrndup((const char *)submodule.id.data, submodule.id.len);
    const struct git_call works = {path, .words = GIT_WORDS("rev-parse", "--git-dir")};
    const struct git_call has_commit = {git_is_sent() ? directory : path,
        GIT_WORDS("merge-base", "--is-ancestor", id, "HEAD"), .name = id};

    if (git_call(has_commit, nullptr, nullptr) == GIT_DONE) {
        return GIT_DONE;
    }
    if (file_exists(path, ".git") && git_call(works, nullptr, reterr) != GIT_DONE) {
        return GIT_FAILED;
    }
    return GIT_SAID_NO;
}

static bool read_submodules(
    struct arena *a, const char *directory, struct texts *ret_outdated, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf listing = {};

    if (list_files(directory, &listing, reterr) != GIT_DONE) {
        return false;
    }
    for (struct bytes rest = strbuf_bytes(&listing); rest.len > 0;) {
        const struct git_file file = git_file_cut(&rest);
        const enum git_status status =
            file.is_submodule ? ask_submodule(directory, file, reterr) : GIT_DONE;

        if (status == GIT_FAILED) {
            return false;
        }
        if (status == GIT_SAID_NO) {
            texts_add(a, ret_outdated, (const char *)arena_copy(a, file.path).data);
        }
    }
    return true;
}

struct checkout checkout_read(struct arena *a, const char *directory, const struct tree *files,
    struct checkout_state *ret_state)
{
    struct checkout own = {
        .commit = "", .ancestors = "", .place = read_place(a, directory), .is_job = is_job()};
    _cleanup_strbuf_ struct strbuf commits = {};
    _cleanup_err_ struct err e = {};

    *ret_state = (struct checkout_state){};
    ret_state->exported = export_note_read(a, directory, &ret_state->exported_digest);
    if (!lies_in_repository(directory)) {
        return own;
    }
    if (list_commits(directory, ANCESTORS_MAX, &commits, &e) != GIT_DONE) {
        ret_state->failure = has_no_commit_yet(directory) ? nullptr : text_keep(a, e.text);
        return own;
    }
    if (!read_edits(a, directory, files, &ret_state->edits, &e) ||
        !read_submodules(a, directory, &ret_state->outdated_submodules, &e)) {
        ret_state->failure = text_keep(a, e.text);
        return own;
    }
    take_commits(a, directory, strbuf_bytes(&commits), &own);
    own.has_changes = ret_state->edits.n > 0;
    if (!own.has_changes) {
        describe_commit(a, directory, &own);
    }
    return own;
}

/* ---- the history ---- */

/* Appends each commit with its first parent. Returns the number of commits. */
static size_t pair_commits(struct bytes commits, struct strbuf *ret)
{
    size_t n = 0;

    for (; commits.len > 0; n++) {
        struct bytes line = bytes_cut(&commits, '\n');

        (void)bytes_cut(&line, ' ');
        strbuf_append_bytes(ret, bytes_cut(&line, ' '));
        if (line.len > 0) {
            strbuf_append_char(ret, ' ');
            strbuf_append_bytes(ret, bytes_cut(&line, ' '));
        }
        strbuf_append_char(ret, '\n');
    }
    return n;
}

/* A detached HEAD has no branch, and so no log. */
static void read_branch_log(const char *directory, struct strbuf *ret)
{
    _cleanup_free_ char *branch = git_call_line(
        (struct git_call){directory, GIT_WORDS("symbolic-ref", "-q", "HEAD"), .name = "branch"});
    const struct git_call call = {
        directory, GIT_WORDS("rev-list", "-g", branch, "--"), .name = "branch-log"};

    if (branch[0] != '\0') {
        (void)git_call(call, ret, nullptr);
    }
}

static bool is_shallow(const char *directory)
{
    _cleanup_free_ char *answer = git_call_line((struct git_call){
        directory, GIT_WORDS("rev-parse", "--is-shallow-repository"), .name = "shallow"});

    return strcmp(answer, "true") == 0;
}

static bool read_history(const char *directory, struct git_history *ret, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf commits = {}, pairs = {}, writes = {}, files = {}, log = {};
    struct git_call diff = {directory,
        GIT_WORDS(
            "diff-tree", "--stdin", "-r", "-z", "--root", "--no-renames", "--relative", "--", "."),
        .name = "writes"};
    size_t n_commits;

    if (list_commits(directory, COMMITS_MAX, &commits, reterr) != GIT_DONE) {
        return false;
    }
    n_commits = pair_commits(strbuf_bytes(&commits), &pairs);
    diff.input = strbuf_bytes(&pairs);
    if (git_call(diff, &writes, reterr) != GIT_DONE ||
        list_files(directory, &files, reterr) != GIT_DONE) {
        return false;
    }
    read_branch_log(directory, &log);
    git_history_parse(ret,
        (struct git_outputs){.commits = strbuf_bytes(&commits),
            .writes = strbuf_bytes(&writes),
            .files = strbuf_bytes(&files),
            .branch_log = strbuf_bytes(&log),
            .is_shallow = n_commits >= COMMITS_MAX || is_shallow(directory)});
    return true;
}

void checkout_read_history(const char *directory, struct checkout own, struct git_history *ret)
{
    _cleanup_err_ struct err e = {};

    ret->is_read = true;
    if (git_is_id(own.commit) && !read_history(directory, ret, &e)) {
        ret->failure = text_keep(&ret->memory, e.text);
    }
}

struct texts checkout_name_files(struct arena *a, const char *directory, struct texts paths)
{
    const char *words[NAMED_FILES_MAX + 3] = {"hash-object", "--"};
    const char **named = words + 2;
    _cleanup_strbuf_ struct strbuf output = {};
    struct texts ids = {};
    size_t n = 0;

    for (size_t i = 0; i < paths.n && n < NAMED_FILES_MAX; i++) {
        if (file_exists(directory, paths.items[i])) {
            named[n++] = paths.items[i];
        }
    }
    if (n == 0 ||
        git_call((struct git_call){directory, .words = words}, &output, nullptr) != GIT_DONE) {
        return ids;
    }
    for (struct bytes rest = bytes_str(strbuf_cstr(&output)); rest.len > 0 && ids.n < n;) {
        const struct bytes id = bytes_cut(&rest, '\n');
        _cleanup_free_ char *item =
            xasprintf("%.*s %s", GIT_ID_DIGITS, (const char *)id.data, named[ids.n]);

        texts_add(a, &ids, item);
    }
    return ids;
}
