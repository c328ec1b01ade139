/*
 * Stands in for systemd, as far as the singleton of job.service and its guard use it. It needs an
 * empty /run, and a private system bus.
 *
 * The unit has no process. Its fencing token is printed when it starts, and "stopped" when it
 * stops. tests/system runs singletons on the real systemd.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <systemd/sd-bus.h>
#include <unistd.h>

#define SYSTEMD "org.freedesktop.systemd1"
#define UNIT "job.service"
#define UNIT_PATH "/org/freedesktop/systemd1/unit/job_2eservice"
#define RUN_DIRECTORY "/run/raftkv-singleton"

static sd_bus *system_bus;
static bool is_active;

static int must(int r) {
    if (r < 0)
        abort();
    return r;
}

static const char *active_state(bool active) {
    return active ? "active" : "inactive";
}

static const char *sub_state(bool active) {
    return active ? "running" : "dead";
}

static void change(bool active, const char *line) {
    is_active = active;
    puts(line);
    must(sd_bus_emit_signal(system_bus, UNIT_PATH, "org.freedesktop.DBus.Properties",
                            "PropertiesChanged", "sa{sv}as", SYSTEMD ".Unit", 2, "ActiveState", "s",
                            active_state(active), "SubState", "s", sub_state(active), 0));
}

/* Starts the unit, except on a standby, where the singleton's drop-in would prevent that. */
static void start(void) {
    FILE *variables = fopen(RUN_DIRECTORY "/" UNIT ".env", "re");
    char token[32];

    if (!variables)
        return;
    if (access(RUN_DIRECTORY "/" UNIT ".standby", F_OK) < 0 &&
        fscanf(variables, "RAFTKV_LOCK_TOKEN=%31s", token) == 1)
        change(true, token);
    fclose(variables);
}

/* All other units, such as the guard's, are always active. */
static void send_properties(sd_bus_message *call) {
    bool active = is_active || strcmp(sd_bus_message_get_path(call), UNIT_PATH) != 0;

    sd_bus_reply_method_return(call, "a{sv}", 5, "Id", "s", UNIT, "LoadState", "s", "loaded",
                               "Type", "s", "simple", "ActiveState", "s", active_state(active),
                               "SubState", "s", sub_state(active));
}

static int on_message(sd_bus_message *message, void *data, sd_bus_error *error) {
    (void)data, (void)error;
    if (sd_bus_message_is_signal(message, "org.freedesktop.DBus.Local", "Disconnected"))
        sd_bus_unref(sd_bus_message_get_bus(message));
    if (!sd_bus_message_is_method_call(message, NULL, NULL))
        return 0;
    if (sd_bus_message_is_method_call(message, NULL, "StartUnit"))
        start();
    if (sd_bus_message_is_method_call(message, NULL, "StopUnit"))
        change(false, "stopped");
    if (sd_bus_message_is_method_call(message, NULL, "GetAll"))
        send_properties(message);
    else if (sd_bus_message_is_method_call(message, NULL, "ListUnitsByNames"))
        sd_bus_reply_method_return(message, "a(ssssssouso)", 1, UNIT, "", "loaded",
                                   active_state(is_active), sub_state(is_active), "", UNIT_PATH, 0,
                                   "", "/");
    else
        sd_bus_reply_method_return(message, "");
    return 1;
}

static void serve(sd_bus *bus, sd_event *loop) {
    must(sd_bus_add_filter(bus, NULL, on_message, NULL));
    must(sd_bus_attach_event(bus, loop, 0));
}

static int on_connection(sd_event_source *source, int listener, uint32_t events, void *data) {
    int fd = must(accept4(listener, NULL, NULL, SOCK_NONBLOCK));
    sd_bus *bus;

    (void)events, (void)data;
    must(sd_bus_new(&bus));
    must(sd_bus_set_fd(bus, fd, fd));
    must(sd_bus_set_server(bus, true, SD_ID128_ALLF));
    serve(bus, sd_event_source_get_event(source));
    if (sd_bus_start(bus) < 0)
        sd_bus_unref(bus);
    return 0;
}

static int on_notification(sd_event_source *source, int fd, uint32_t events, void *data) {
    (void)source, (void)events, (void)data;
    return (int)recv(fd, NULL, 0, 0);
}

static int bind_socket(const char *path, int type) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = must(socket(AF_UNIX, type, 0));

    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    must(bind(fd, (struct sockaddr *)&address, sizeof address));
    return fd;
}

int main(void) {
    int listener, notifications;
    sd_event *loop;

    setlinebuf(stdout);
    must(mkdir(RUN_DIRECTORY, 0755));
    must(mkdir("/run/systemd", 0755));
    must(mkdir("/run/systemd/system", 0755));
    notifications = bind_socket("/run/systemd/notify", SOCK_DGRAM);
    listener = bind_socket("/run/systemd/private", SOCK_STREAM);
    must(listen(listener, SOMAXCONN));
    must(sd_event_new(&loop));
    must(sd_event_add_io(loop, NULL, listener, EPOLLIN, on_connection, NULL));
    must(sd_event_add_io(loop, NULL, notifications, EPOLLIN, on_notification, NULL));
    must(sd_bus_open_system(&system_bus));
    must(sd_bus_request_name(system_bus, SYSTEMD, 0));
    serve(system_bus, loop);
    puts("ready");
    return sd_event_loop(loop);
}
