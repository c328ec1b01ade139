#!/bin/busybox sh
# shellcheck shell=dash
# The first process of a virtual machine. The kernel stops if it ends.
set -e
/bin/busybox --install -s /bin
export PATH=/usr/bin:/bin HOME=/root DM_DISABLE_UDEV=1
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
ln -s /proc/mounts /etc/mtab
ip link set lo up
load-modules virtio_pci virtio_blk virtio_console crc32c_generic tcp_diag
until [ -e /dev/vda ] && [ -e /dev/vport0p1 ]; do sleep 0.1; done
# The shell stays, and reaps the processes that commands leave in the background.
agent <> /dev/vport0p1 >&0 &
wait
