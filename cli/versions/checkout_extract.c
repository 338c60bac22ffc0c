/* An index of its own leaves the user's checkout alone. */
#include "checkout_extract.h"

#include <errno.h>

#include "alloc.h"
#include "escape.h"
#include "file.h"
#include "git_call.h"
#include "git_history.h"

struct extraction {
    const char *directory, *commit;
    const char *index; /* a temporary file */
    const char *top;   /* where the top of this repository goes; it ends with a slash */
};

static int extract(struct extraction x, char **ret_copy, struct err *reterr);

static int ask(
    const char *directory, const char *const *words, struct strbuf *ret, struct err *reterr)
{
    _cleanup_err_ struct err e = {};
    _cleanup_free_ char *cause = nullptr;

    if (git_call((struct git_call){directory, .words = words}, ret, &e) == GIT_DONE) {
        return 0;
    }
    cause = text_escaped(bytes_str(e.text));
    return err_set(reterr, -EINVAL, "git fails in %s: %s", directory, cause);
}

static int check_commit(struct extraction x, struct err *reterr)
{
    _cleanup_free_ char *name = xasprintf("%s^{commit}", x.commit);
    const struct git_call call = {
        x.directory, .words = GIT_WORDS("rev-parse", "-q", "--verify", name)};

    if (!git_is_id(x.commit)) {
        return err_set(reterr, -EINVAL, "\"%s\" is not the id of a commit", x.commit);
    }
    if (git_call(call, nullptr, nullptr) != GIT_SAID_NO) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "%s lacks the commit %.12s. Push this commit, and run there: git fetch origin %s",
        x.directory, x.commit, x.commit);
}

static int write_files(struct extraction x, struct err *reterr)
{
    _cleanup_free_ char *prefix = xasprintf("--prefix=%s", x.top);
    int r;

    if (setenv("GIT_INDEX_FILE", x.index, 1) < 0) {
        return err_because(reterr, -errno, "cannot set GIT_INDEX_FILE");
    }
    r = ask(x.directory, GIT_WORDS("read-tree", x.commit), nullptr, reterr);
    if (r == 0) {
        r = ask(x.directory, GIT_WORDS("checkout-index", "-a", prefix), nullptr, reterr);
    }
    (void)unsetenv("GIT_INDEX_FILE");
    (void)unlink(x.index);
    return r;
}

/* A submodule that is not checked out lacks its files on both sides of the comparison. */
static int extract_submodule(
    struct extraction x, const char *copy, struct git_file submodule, struct err *reterr)
{
    _cleanup_free_ char *path = xstrndup((const char *)submodule.path.data, submodule.path.len);
    _cleanup_free_ char *commit = xstrndup((const char *)submodule.id.data, submodule.id.len);
    _cleanup_free_ char *directory = xasprintf("%s/%s", x.directory, path);
    _cleanup_free_ char *top = xasprintf("%s%s/", copy, path), *unused = nullptr;

    if (!file_exists(directory, ".git")) {
        text_printf(stderr,
            "warning: the submodule %s is not checked out, so its live files are not compared\n",
            directory);
        return 0;
    }
    return extract((struct extraction){directory, commit, x.index, top}, &unused, reterr);
}

static int extract(struct extraction x, char **ret_copy, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf place = {}, listing = {};
    int r = ask(x.directory, GIT_WORDS("rev-parse", "--show-prefix"), &place, reterr);

    if (r != 0) {
        return r;
    }
    r = check_commit(x, reterr);
    if (r != 0) {
        return r;
    }
    r = write_files(x, reterr);
    if (r != 0) {
        return r;
    }
    place.len = strcspn(strbuf_cstr(&place), "\n");
    *ret_copy = xasprintf("%s%s", x.top, strbuf_cstr(&place));
    r = ask(x.directory, GIT_WORDS("ls-tree", "-r", "-z", x.commit), &listing, reterr);
    for (struct bytes rest = strbuf_bytes(&listing); r == 0 && rest.len > 0;) {
        const struct git_file file = git_file_cut(&rest);

        r = file.is_submodule ? extract_submodule(x, *ret_copy, file, reterr) : 0;
    }
    return r;
}

int checkout_extract(const char *directory, const char *commit, const char *into, char **ret_copy,
    struct err *reterr)
{
    _cleanup_free_ char *index = xasprintf("%s/index", into), *top = xasprintf("%s/tree/", into);

    return extract((struct extraction){directory, commit, index, top}, ret_copy, reterr);
}
