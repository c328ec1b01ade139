/* For LD_PRELOAD: stands in for a function that libnghttp2 has only after 1.70. Writes the
 * requested size to the file $QUEUE_OPTION_FILE. */
#include <stdio.h>
#include <stdlib.h>

struct nghttp2_option;

void nghttp2_option_set_max_outbound_queue_size(struct nghttp2_option *option, size_t size);

void nghttp2_option_set_max_outbound_queue_size(struct nghttp2_option *option, size_t size) {
    FILE *file = fopen(getenv("QUEUE_OPTION_FILE"), "we");

    (void)option;
    if (!file || fprintf(file, "%zu", size) < 0 || fclose(file) != 0)
        abort();
}
