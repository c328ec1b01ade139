# What Debian 12's static libraries need in order to link, and to run with glibc 2.34.
libcrypt = declare_dependency(dependencies: libcrypt, link_with: static_library('arc4random', 'arc4random.c'))

# Let raftkv's checksum function (src/store/fs/checksum.h) override Berkeley DB's. The static library's version is linked too,
# because its object file has other functions that are needed. With these flags, the linker finds raftkv's definition first, and takes it.
libdb = declare_dependency(dependencies: libdb, link_args: '-Wl,--undefined=__ham_func4,--allow-multiple-definition')
