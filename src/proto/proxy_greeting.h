/*
 * The start of each connection that "raftkvctl proxy" opens for one of its programs.
 *
 * 1. The proxy sends PROXY_GREETING, the URL of its own endpoint, and a newline. On this
 * connection, the node reports that URL for every member. A client that reads the member list thus
 * keeps using the proxy.
 * 2. The node answers with one byte. After PROXY_ACCEPTED, the connection carries HTTP.
 *
 * The proxy sends none of the program's bytes before the answer, so until then it can still try
 * another member. A client port that refuses the connection sends an error in a frame of raftkv's
 * protocol instead, which starts with 0. For a node of 0.13.0, that error is TooLarge.
 */
#pragma once

enum {
    PROXY_GREETING = '+', /* starts no HTTP request, TLS record or frame of raftkv's protocol */
    PROXY_ACCEPTED = '+',
    PROXY_DECLINED = '-', /* the node cannot serve all calls at present; use another member */
    PROXY_URL_MAX = 128,
};
