/* The server in every task, and the client that sends all requests. It is written in C, because it must start quickly under emulation.
 *
 * probe serve [LABEL]
 *     Waits for $DELAY seconds, then answers "HOSTNAME/$VERSION" on port 80, over TCP and UDP. The label only marks the process.
 * probe tcp|udp HOST PORT COUNT
 *     Sends COUNT requests, and gives up after three failures. Prints a line for each: the answer, or "!" and the kind of failure.
 *     With a COUNT of 0, it sends ten requests a second until /tmp/stop exists. The exit status is 1 if a request failed.
 */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

enum { ANSWER_BYTES_MAX = 100, FAILURES_MAX = 3, TIMEOUT_SECONDS = 3, PAUSE_MICROSECONDS = 100000 };

static const char *variable_or_zero(const char *name) {
    const char *value = getenv(name);
    return value ? value : "0";
}

static void exit_at_once(int signal_number) {
    (void)signal_number;
    _exit(0);
}

static int open_port(int type) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(80)};
    int fd = socket(AF_INET, type, 0);
    if (bind(fd, (struct sockaddr *)&address, sizeof address) || (type == SOCK_STREAM && listen(fd, 64))) {
        err(1, "cannot listen on port 80");
    }
    return fd;
}

/* Errors on a connection are ignored here, because the client reports them. */
static _Noreturn void serve(void) {
    char host[65] = "", answer[ANSWER_BYTES_MAX];
    /* The first process of a container ignores SIGTERM unless it has a handler. */
    signal(SIGTERM, exit_at_once);
    gethostname(host, sizeof host - 1);
    snprintf(answer, sizeof answer, "%s/%s", host, variable_or_zero("VERSION"));
    sleep(atoi(variable_or_zero("DELAY")));

    int tcp = open_port(SOCK_STREAM), udp = open_port(SOCK_DGRAM);
    struct pollfd ports[] = {{.fd = tcp, .events = POLLIN}, {.fd = udp, .events = POLLIN}};
    for (;;) {
        if (poll(ports, 2, -1) < 0) continue;
        if (ports[0].revents) {
            int connection = accept(tcp, NULL, NULL);
            send(connection, answer, strlen(answer), MSG_NOSIGNAL);
            close(connection);
        }
        if (ports[1].revents) {
            char request;
            struct sockaddr_in peer;
            socklen_t length = sizeof peer;
            recvfrom(udp, &request, 1, 0, (struct sockaddr *)&peer, &length);
            sendto(udp, answer, strlen(answer), 0, (struct sockaddr *)&peer, length);
        }
    }
}

/* Sends one request from a new socket. The result is valid until the next call. */
static const char *ask(int type, const char *host, const char *port) {
    static char answer[ANSWER_BYTES_MAX];
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = type}, *found;
    if (getaddrinfo(host, port, &hints, &found)) return "!name";

    int fd = socket(AF_INET, type, 0);
    struct timeval timeout = {.tv_sec = TIMEOUT_SECONDS};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    ssize_t length = -1;
    if (!connect(fd, found->ai_addr, found->ai_addrlen) && (type == SOCK_STREAM || write(fd, "?", 1) == 1)) {
        length = read(fd, answer, sizeof answer - 1);
    }
    int error = errno;
    close(fd);
    freeaddrinfo(found);

    if (length > 0) {
        answer[length] = '\0';
        return answer;
    }
    if (length == 0) return "!empty";
    if (error == ECONNREFUSED) return "!refused";
    return error == EAGAIN || error == EINPROGRESS ? "!timeout" : "!error";
}

static int send_requests(int type, const char *host, const char *port, int count) {
    int failures = 0;
    setlinebuf(stdout);
    for (int sent = 0; count ? sent < count && failures < FAILURES_MAX : access("/tmp/stop", F_OK) != 0; sent++) {
        const char *answer = ask(type, host, port);
        puts(answer);
        failures += answer[0] == '!';
        if (!count) usleep(PAUSE_MICROSECONDS);
    }
    return failures > 0;
}

int main(int argc, char **argv) {
    if (argc >= 2 && !strcmp(argv[1], "serve")) serve();
    if (argc == 5 && !strcmp(argv[1], "tcp")) return send_requests(SOCK_STREAM, argv[2], argv[3], atoi(argv[4]));
    if (argc == 5 && !strcmp(argv[1], "udp")) return send_requests(SOCK_DGRAM, argv[2], argv[3], atoi(argv[4]));
    errx(2, "usage: probe serve [LABEL] | probe tcp|udp HOST PORT COUNT");
}
