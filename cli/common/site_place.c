/* Each file of a site is optional, and other programs have a values.yaml or a conf.d too. So a site
 * is known by its site.conf, or by a section of a service. */
#include "site_place.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <sys/stat.h>

#include "file.h"
#include "script_login.h"
#include "shell_word.h"

#define USUAL_DIRECTORY "site"

enum { SERVICE_BYTES_MAX = 1024 * 1024 };

static bool is_service_file(const char *path)
{
    static const char *const sections[] = {
        "[file", "[tree ", "[unit ", "[job ", "[template]", "[service]"};
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read(path, SERVICE_BYTES_MAX, &text, NULL);
    for (size_t i = 0; i < ARRAY_SIZE(sections); i++) {
        if (strcasestr(strbuf_cstr(&text), sections[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* The site around the current directory, or NULL. As in git, the search ends at the directory of
 * another user: anybody can put a site into /tmp. */
static const char *place_above(void)
{
    static char path[PATH_MAX];
    struct stat here, below, st;

    if (stat(".", &here) < 0) {
        return NULL;
    }
    below = here;
    for (size_t len = 0; len + sizeof("/../site.conf") < sizeof(path); below = st) {
        _cleanup_free_ char *conf = NULL;

        len += (size_t)snprintf(path + len, sizeof(path) - len, "%s..", len > 0 ? "/" : "");
        if (stat(path, &st) < 0 || st.st_uid != here.st_uid || (st.st_mode & S_IWOTH) != 0) {
            return NULL;
        }
        if (st.st_dev == below.st_dev && st.st_ino == below.st_ino) {
            return NULL;
        }
        conf = xasprintf("%s/site.conf", path);
        if (access(conf, F_OK) == 0) {
            return path;
        }
    }
    return NULL;
}

static const char *place_here(void)
{
    _cleanup_(globfree) glob_t found = {0};

    if (access("site.conf", F_OK) == 0) {
        return ".";
    }
    if (access(USUAL_DIRECTORY "/site.conf", F_OK) == 0) { /* a copy of a group may lie beside it */
        return USUAL_DIRECTORY;
    }
    (void)glob("*/conf.d/*.conf", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (is_service_file(found.gl_pathv[i])) {
            return ".";
        }
    }
    return USUAL_DIRECTORY;
}

const char *site_place_default(void)
{
    const char *here = place_here(), *above = access(here, F_OK) < 0 ? place_above() : NULL;

    return above != NULL ? above : here;
}

/* A directory below this place has services, but it may belong to another project. */
static bool is_guess(const char *place)
{
    if (strcmp(place, ".") != 0) {
        return false;
    }
    return access("site.conf", F_OK) < 0 && access("values.yaml", F_OK) < 0;
}

const char *site_place_for_new(const struct args *args)
{
    if (args->n_words > 0) {
        return args->words[0];
    }
    return is_guess(place_here()) ? USUAL_DIRECTORY : place_here();
}

int site_place_check_certain(struct err *reterr)
{
    if (!is_guess(place_here())) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "this directory has services below it, but no site.conf, so nothing is written. Name the "
        "site as the last argument: \".\" for this directory, or \"" USUAL_DIRECTORY
        "\" for a new site");
}

const char *site_place_of(const struct args *args)
{
    return args->n_words > 0 ? args->words[0] : site_place_default();
}

int site_place_check(const struct args *args, struct err *reterr)
{
    if (args->n_words > 0 || access(site_place_default(), F_OK) == 0) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "there is no site here, and no ./" USUAL_DIRECTORY
        ". Name its directory, or start one: decree init");
}

char *site_place_word(const char *directory)
{
    _cleanup_free_ char *word = shell_word(script_typed_path(directory));

    return strcmp(directory, site_place_default()) == 0 ? xstrdup("") : xasprintf(" %s", word);
}
