/* Three lines: path, query and form of a v2 request. A path that passes lies below the root, and
 * each answer is valid JSON, whatever the value and the marker are. */
#include "fuzz.h"

#include <jansson.h>

#include "v2_form.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct v2_form_text text = {.body = bytes_make(data, size), .is_get = size % 2 == 0};
    _cleanup_arena_ struct arena arena = {0};
    _cleanup_strbuf_ struct strbuf out = {0};
    json_auto_t *json = NULL;
    struct v2_form form;
    const char *cause;
    enum v2_error error;

    text.path = bytes_cut(&text.body, '\n');
    text.query = bytes_cut(&text.body, '\n');
    error = v2_form_read(&text, &arena, &form, &cause);
    if (error != V2_OK) {
        (void)v2_json_error(&out, error, bytes_str(cause), 0);
    } else {
        struct kv key = {.key = form.path, .value = form.value},
                  marker = {.value = form.prev_value};
        struct v2_event e = {v2_marker_decode(marker.value).action, v2_file(&key, &marker),
            v2_dir(form.path, &marker)};
        struct bytes dir = v2_key(&arena, "", form.path, "/");
        struct segq event = {0}, coded = {0};

        decree_assert(dir.data[0] == '/' && memmem(dir.data, dir.len, "/../", 4) == NULL);
        json_text_string(&out, form.value);
        decree_assert(out.len == json_text_len(form.value) + 2);
        strbuf_clear(&out);
        v2_json_event(&event, &e, form.wait_index);
        segq_move(&coded, &event, event.bytes);
        for (uv_buf_t view; segq_views(&coded, &view, 1) != 0; segq_consume(&coded, view.len)) {
            strbuf_append(&out, view.base, view.len);
        }
        segq_deinit(&event);
        segq_deinit(&coded);
    }
    json = json_loadb((const char *)out.data, out.len, JSON_ALLOW_NUL, NULL);
    decree_assert(json != NULL);
    return 0;
}
