/* Takes any bytes as a recipe, and as the answer of a server. All drafted files belong to the new
 * service. */
#include "fuzz.h"

#include <fnmatch.h>

#include "cron_move.h"

static const char *const places_of_files[] = {
    "web/*/new/?*", "web/hosts/*/new/?*", "web/*.d/new.????", NULL};
static const char *const places_of_secrets[] = {"private/web/new/?*", NULL};

static bool lies_in(const char *path, const char *const *places)
{
    for (; *places != NULL; places++) {
        if (fnmatch(*places, path, FNM_PATHNAME | FNM_LEADING_DIR) == 0) {
            return true;
        }
    }
    return false;
}

static void check_paths(const struct tree *files, const char *const *places)
{
    for (size_t i = 0; i < files->n; i++) {
        const char *path = (const char *)files->entries[i].key.data;

        decree_assert(strstr(path, "/../") == NULL);
        decree_assert(lies_in(path, places));
    }
}

static int draft(struct adoption *a, struct server_survey *s)
{
    const struct adoption_input in = {.group = "web",
        .hosts = &(struct adopted_host){.survey = s},
        .n_hosts = 1,
        .may_share = true};
    struct cron_move move;

    return s->cron.host != NULL ? cron_move_make(a, s, "web", &move, NULL)
                                : adoption_make(a, &in, &s->program, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *record = json_of_text(bytes_make(data, size));
    _cleanup_(server_survey_deinit) struct server_survey s = {0};
    _cleanup_(adoption_deinit) struct adoption a = {.service = xstrdup("new")};
    struct recipe r;

    (void)recipe_parse(&s.originals.memory, "recipe", bytes_make(data, size), &r, NULL);
    if (server_survey_read(&s, record, NULL) == 0 && draft(&a, &s) == 0) {
        check_paths(&a.files, places_of_files);
        check_paths(&a.secrets, places_of_secrets);
    }
    return 0;
}
