/* The program of raftkv-rotate@.service. Its standard input is the connection from a node. */
#include <stdio.h>
#include <unistd.h>

#include "daemon/ports/rotation_files.h"

int main(void) {
    int r = rotation_files_serve(STDIN_FILENO);

    if (r < 0)
        fprintf(stderr, "raftkv-rotate: Cannot answer the node: %s.\n", strerror(-r));
    return r < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
