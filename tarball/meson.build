# What Debian 12's static libraries need in order to link, and to run with glibc 2.34.
libcrypt = declare_dependency(dependencies: libcrypt, link_with: static_library('arc4random', 'arc4random.c'))

# src/store/fs/checksum.h replaces a function whose object file is also needed for others. The first definition wins.
libdb = declare_dependency(dependencies: libdb, link_args: '-Wl,--allow-multiple-definition')
