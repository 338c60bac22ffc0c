/* Takes any bytes as each text that a tunnel reads: a hello, frames, a SOCKS handshake, and the
 * output of `ssh -G`. A frame is written as it was read. */
#include "fuzz.h"

#include "socks.h"
#include "ssh_settings.h"

static void check_frames(struct bytes input)
{
    struct frame frame;

    for (int size; (size = frame_parse(input, &frame)) > 0;) {
        _cleanup_strbuf_ struct strbuf again = {0};

        frame_write(frame, &again);
        decree_assert(bytes_eq(strbuf_bytes(&again), bytes_make(input.data, (size_t)size)));
        input = bytes_skip(input, (size_t)size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_make(data, size);
    struct ssh_settings settings = ssh_settings_parse(input);
    struct connect_hello hello = {0};
    const size_t end = connect_hello_parse(input, &hello);
    struct socks_request request;

    decree_assert(end == 0 || data[end - 1] == '\n');
    decree_assert(!connect_hello_allows(&hello, BYTES_LITERAL("a"), 0));
    check_frames(bytes_skip(input, end));
    if (socks_parse(input, &request) == SOCKS_COMPLETE) {
        decree_assert(request.host[0] != '\0' && strlen(request.host) <= CONNECT_NAME_BYTES_MAX);
    }
    decree_assert(!settings.keeps_master || settings.control_path != NULL);
    ssh_settings_deinit(&settings);
    return 0;
}
