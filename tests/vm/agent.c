/* Runs in a virtual machine, and executes the requests of guest.py one at a time.
 *
 * Requests arrive on standard input, and responses go to standard output. Each is a header and its
 * data. A request with the number 0 is a shell command, and the response has its exit status and
 * the contents of /tmp/output. Any other number is the port of a node on loopback, and the data is
 * a frame of raftkv's protocol. The response then has the status 0 and the node's message, or the
 * status 1 if the connection has failed. */

#include <arpa/inet.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

struct header {
    uint32_t number;
    uint32_t size;
};

static char data[8 << 20];

static struct header run_command(void) {
    int status = system(data);
    struct header response = {.number = WIFEXITED(status) ? WEXITSTATUS(status) : 255};
    FILE *output = fopen("/tmp/output", "r");

    if (!output)
        return response;
    response.size = fread(data, 1, sizeof(data), output);
    fclose(output);
    return response;
}

static struct header call_node(int fd, struct header request) {
    const struct header failed = {.number = 1};
    struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(request.number),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    uint32_t size;

    if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
        return failed;
    if (send(fd, data, request.size, MSG_NOSIGNAL) != request.size)
        return failed;
    if (recv(fd, &size, sizeof(size), MSG_WAITALL) != sizeof(size))
        return failed;
    size = ntohl(size);
    if (size > sizeof(data) || recv(fd, data, size, MSG_WAITALL) != size)
        return failed;
    return (struct header){.size = size};
}

int main(void) {
    struct header request, response;

    while (fread(&request, sizeof(request), 1, stdin) == 1) {
        if (request.size >= sizeof(data) || fread(data, 1, request.size, stdin) != request.size)
            return EXIT_FAILURE;
        data[request.size] = '\0';
        if (request.number == 0) {
            response = run_command();
        } else {
            int fd = socket(AF_INET, SOCK_STREAM, 0);

            response = call_node(fd, request);
            close(fd);
        }
        fwrite(&response, sizeof(response), 1, stdout);
        fwrite(data, 1, response.size, stdout);
        fflush(stdout);
    }
    return EXIT_SUCCESS;
}
