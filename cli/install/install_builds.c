/* The programs for the hosts come from the unpacked tarball around this command, and from
 * --tarball. The machine of a tarball is read from its daemon, since that program may not run here.
 */
#include <elf.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>

#include "bundle.h"
#include "child.h"
#include "escape.h"
#include "file.h"
#include "installer.h"
#include "shell_word.h"

#define OUTPUT_OF(ret, ...) output_of((const char *const[]){__VA_ARGS__, NULL}, ret)

static bool output_of(const char *const *words, struct strbuf *ret)
{
    _cleanup_close_ int in = file_in_memory(BYTES_LITERAL(""));
    const int out = file_in_memory(BYTES_LITERAL(""));
    const pid_t pid = child_start(words, in, out, NULL);

    if (pid < 0) {
        (void)close(out);
        return false;
    }
    return remote_finish((struct remote_call){pid, out}, ret) == 0;
}

/* The caller's. */
static char *parent_of(const char *path)
{
    return xstrndup(path, (size_t)(basename(path) - path) - (strchr(path, '/') != NULL));
}

/* ---- tarballs ---- */

/* NULL for an unknown machine. */
static const char *machine_of(const char *directory)
{
    static const struct {
        uint16_t number;
        const char *name;
    } machines[] = {{EM_X86_64, "x86_64"}, {EM_AARCH64, "aarch64"}, {EM_ARM, "armv7l"},
        {EM_386, "i686"}, {EM_RISCV, "riscv64"}, {EM_PPC64, "ppc64le"}, {EM_S390, "s390x"}};
    _cleanup_free_ char *path = xasprintf("%s/sbin/decreed", directory);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    Elf32_Ehdr header;

    if (fd < 0 || read(fd, &header, sizeof(header)) != sizeof(header)) {
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_SIZE(machines); i++) {
        const bool is_big = header.e_ident[EI_DATA] == ELFDATA2MSB;

        if (machines[i].number ==
            (is_big ? be16toh(header.e_machine) : le16toh(header.e_machine))) {
            return machines[i].name;
        }
    }
    return NULL;
}

static bool add_build(struct installer *x, const char *directory)
{
    _cleanup_free_ char *script = xasprintf("%s/install", directory);
    _cleanup_free_ char *date = bundle_date(directory);
    _cleanup_strbuf_ struct strbuf digest = {0};
    const char *machine = machine_of(directory);

    if (machine == NULL || access(script, R_OK) < 0 ||
        !OUTPUT_OF(&digest, "sh", script, "--digest")) {
        return false;
    }
    digest.len = strcspn(strbuf_cstr(&digest), "\n");
    x->wish.builds[x->wish.n_builds++] =
        (struct install_build){machine, text_keep(&x->memory, strbuf_cstr(&digest)),
            text_keep(&x->memory, directory), text_keep(&x->memory, date != NULL ? date : "")};
    return true;
}

static bool is_of_other_release(const struct installer *x, const char *directory)
{
    _cleanup_free_ char *own = xasprintf("/decree-%s-", x->wish.release);

    return strstr(basename(directory), "-linux-") != NULL && strstr(directory, own) == NULL;
}

static bool add_tarball(struct installer *x)
{
    _cleanup_free_ char *top = xasprintf("%s/tarball", x->directory),
                        *pattern = xasprintf("%s/*", top);
    _cleanup_free_ char *file = realpath(x->tarball, NULL); /* tar takes a colon for a host */
    _cleanup_(globfree) glob_t found = {0};
    _cleanup_err_ struct err e = {0};

    if (file == NULL) {
        return install_fail("--tarball %s: %s", x->tarball, strerror(errno));
    }
    if (dir_make(top, &e) < 0 || CHILD_RUN(&e, "tar", "-x", "-f", file, "-C", top) < 0) {
        return install_fail("cannot unpack %s: %s", x->tarball, e.text);
    }
    if (glob(pattern, 0, NULL, &found) != 0 || is_of_other_release(x, found.gl_pathv[0]) ||
        !add_build(x, found.gl_pathv[0])) {
        return install_fail("%s is not a tarball of this release. --tarball takes "
                            "decree-%s-linux-ARCHITECTURE.tar.gz",
            x->tarball, x->wish.release);
    }
    return true;
}

bool install_pack(const struct install_build *build, struct strbuf *ret)
{
    return OUTPUT_OF(ret, "tar", "-c", "-f", "-", "-C", build->directory, "--owner=0", "--group=0",
               "--mode=go-w", "install", "install-hosts", "loader-offsets", "bin", "sbin", "lib",
               "share") ||
        install_fail("cannot pack the programs in %s with tar", build->directory);
}

/* ---- the user's command ---- */

/* The caller's. */
static char *link_path(void)
{
    return xasprintf("%s/.local/bin/decree", getenv("HOME"));
}

static bool needs_link(const struct installer *x)
{
    _cleanup_free_ char *link = link_path(), *target = realpath(link, NULL);
    _cleanup_strbuf_ struct strbuf found = {0};
    struct stat st;

    if (target != NULL && strcmp(target, x->program) == 0) {
        return false;
    }
    return lstat(link, &st) == 0 ? S_ISLNK(st.st_mode)
                                 : !OUTPUT_OF(&found, "sh", "-c", "command -v decree");
}

bool install_find_builds(struct installer *x)
{
    _cleanup_free_ char *bin = parent_of(x->program), *top = parent_of(bin);

    if (x->tarball != NULL && !add_tarball(x)) {
        return false;
    }
    x->wish.needs_link = add_build(x, top) && needs_link(x);
    return true;
}

/* The user has a command at each moment. Returns whether the link is made. */
static bool replace_link(const char *target, const char *link)
{
    _cleanup_free_ char *directory = parent_of(link), *next = xasprintf("%s.new", link);

    (void)dir_make(directory, NULL);
    (void)unlink(next);
    return symlink(target, next) == 0 && rename(next, link) == 0;
}

/* bash and fish look for completions below ~/.local/share, and so does man with ~/.local/bin in the
 * PATH. The user's own files stay, and the command works without these links. */
static void link_manuals(const struct installer *x)
{
    static const char *const patterns[] = {"bash-completion/completions/decree",
        "fish/vendor_completions.d/decree.fish", "zsh/site-functions/_decree", "man/man*/decree*",
        "man/man5/site.conf.5"};
    _cleanup_free_ char *bin = parent_of(x->program), *top = parent_of(bin);

    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++) {
        _cleanup_free_ char *pattern = xasprintf("%s/share/%s", top, patterns[i]);
        glob_t found = {0};

        (void)glob(pattern, 0, NULL, &found);
        for (size_t k = 0; k < found.gl_pathc; k++) {
            _cleanup_free_ char *link =
                xasprintf("%s/.local%s", getenv("HOME"), found.gl_pathv[k] + strlen(top));
            struct stat st;

            if (lstat(link, &st) < 0 || S_ISLNK(st.st_mode)) {
                (void)replace_link(found.gl_pathv[k], link);
            }
        }
        globfree(&found);
    }
}

bool install_link(const struct installer *x)
{
    _cleanup_free_ char *link = link_path();

    if (!replace_link(x->program, link)) {
        return install_fail("cannot make the link %s: %s", link, strerror(errno));
    }
    link_manuals(x);
    return true;
}

void install_advise_path(struct installer *x)
{
    _cleanup_free_ char *link = link_path(), *target = realpath(link, NULL);
    _cleanup_free_ char *bin =
        parent_of(target != NULL && strcmp(target, x->program) == 0 ? link : x->program);
    _cleanup_free_ char *word = shell_word(bin), *own = xasprintf("decree %s\n", x->wish.release);
    _cleanup_strbuf_ struct strbuf found = {0};

    (void)OUTPUT_OF(&found, "sh", "-c", "decree version 2>/dev/null");
    if (strcmp(strbuf_cstr(&found), own) != 0) {
        text_printf(stdout, "First put this release into your PATH: export PATH=%s:$PATH\n", word);
    }
}
