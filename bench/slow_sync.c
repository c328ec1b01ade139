/*
 * slow-sync DIRECTORY PROGRAM...: executes the program, and delays each of its syncs while the file
 * DIRECTORY/PID exists. That file holds the delay in microseconds. Syncs overlap, as on a device
 * with a queue. It uses seccomp_unotify(2), because a preloaded library does not see the system
 * calls of a Go program.
 */
#include <err.h>
#include <errno.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SYNCS_MAX = 8 }; /* syncs that can be delayed at a time */

static int listener;
static char setting[PATH_MAX];

static void delay(void) {
    FILE *file = fopen(setting, "re");
    char text[16];

    if (!file)
        return;
    if (fgets(text, sizeof text, file))
        usleep(strtoul(text, NULL, 10));
    fclose(file);
}

static void *delay_syncs(void *unused) {
    for (;;) {
        struct seccomp_notif call = {0};
        struct seccomp_notif_resp response = {.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};

        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) {
            if (errno != EINTR && errno != ENOENT)
                err(EXIT_FAILURE, "cannot receive a system call");
            continue;
        }
        delay();
        response.id = call.id;
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response); /* the caller may be gone */
    }
    return unused;
}

static void supervise(pid_t program) {
    pthread_t thread;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_TIMERSLACK, 1UL);
    if (getppid() != program)
        exit(EXIT_SUCCESS);
    for (int i = 1; i < SYNCS_MAX; i++)
        if (pthread_create(&thread, NULL, delay_syncs, NULL) != 0)
            errx(EXIT_FAILURE, "cannot create a thread");
    delay_syncs(NULL);
}

static void intercept_syncs(void) {
    /* Without SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, a signal would restart the delay. */
    const unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | 1U << 5;
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fsync, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fdatasync, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {countof(code), code};

    prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL);
    listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
    if (listener < 0)
        err(EXIT_FAILURE, "cannot install a seccomp filter (needs Linux 5.19)");
}

int main(int argc, char **argv) {
    pid_t program = getpid(), child;

    if (argc < 3)
        errx(2, "usage: slow-sync DIRECTORY PROGRAM [ARGUMENT...]");
    snprintf(setting, sizeof setting, "%s/%d", argv[1], program);
    intercept_syncs();
    child = fork();
    if (child < 0)
        err(EXIT_FAILURE, "cannot fork");
    if (child == 0)
        supervise(program);
    execvp(argv[2], argv + 2);
    err(EXIT_FAILURE, "cannot execute %s", argv[2]);
}
