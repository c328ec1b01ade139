/*
 * handshake: stands in for TLS, with its round trip and the sizes of its messages, but without
 * cryptography. The client sends a hello, the node replies, and the client sends its certificate.
 */
#pragma once

enum { HELLO_SIZE = 300, REPLY_SIZE = 1100, CERTIFICATE_SIZE = 700 };

extern bool uses_tls;
