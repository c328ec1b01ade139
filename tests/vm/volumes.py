"""The file system at /mnt in a virtual machine, on a plain volume or on a thin one."""

from disk import SECTOR, SIZE, Image

MIB = (1 << 20) // SECTOR  # the device mapper counts sectors
VOLUME_SIZE = 2048 * MIB
DEVICE = "/dev/mapper/volume"
# ext4 initializes its tables and its journal at once, and not later in the background.
FORMAT = {
    "ext4": "mkfs.ext4 -q -N 4096 -J size=16 -E nodiscard,lazy_itable_init=0,lazy_journal_init=0",
    "xfs": "mkfs.xfs -q -K",
    "btrfs": "mkfs.btrfs -q -K",
}


class Volume:
    _formatted = {}  # the images of empty file systems

    def __init__(self, guest, file_system):
        self.guest, self.disk, self.file_system = guest, guest.disk, file_system
        guest.run("load-modules dm-thin-pool" + ("" if file_system == "ext4" else f" {file_system}"))
        kind = (guest.version, type(self), file_system)
        if kind not in self._formatted:
            self.disk.load(Image())
            self._create()
            guest.run(f"{FORMAT[file_system]} {DEVICE}")
            self.detach()
            self._formatted[kind] = self.disk.image
        self.attach(self._formatted[kind])

    def _create(self):
        self._activate()

    def _activate(self):
        self.guest.run(f"dmsetup create volume --table '0 {VOLUME_SIZE} linear /dev/vda 0'")

    def attach(self, image):
        """Mounts the image as at a boot: the kernel has nothing of it in memory, and recovers its file
        system."""
        self.disk.load(image)
        self._activate()
        self.guest.run(f"mount -t {self.file_system} {DEVICE} /mnt")

    def detach(self):
        self.guest.run("if grep -q ' /mnt ' /proc/mounts; then umount /mnt; fi && dmsetup remove_all")

    def has_shut_down(self):
        """Whether the file system refuses all changes. It does so after it has failed to write its own
        journal, until it is mounted again."""
        return not self.guest.succeeds("touch /mnt/probe && rm /mnt/probe")

    def remount(self):
        self.guest.run(f"umount /mnt && mount -t {self.file_system} {DEVICE} /mnt")


class ThinVolume(Volume):
    """A thin volume. It shares its pool with a neighbour, another volume that can take all free space."""

    BLOCK, METADATA_SIZE, GROWTH = 128, 16 * MIB, 128 * MIB
    FEATURES = "3 skip_block_zeroing ignore_discard error_if_no_space"
    WHOLE_DISK = SIZE // SECTOR - METADATA_SIZE

    def __init__(self, guest, file_system):
        self.pool_size, self.neighbour_bytes = 2 * self.GROWTH, 0
        super().__init__(guest, file_system)

    def _pool_table(self):
        devices = "/dev/mapper/metadata /dev/mapper/data"
        return f"0 {self.pool_size} thin-pool {devices} {self.BLOCK} 0 {self.FEATURES}"

    def _create(self):
        self._activate("dmsetup message pool 0 create_thin 1 && dmsetup message pool 0 create_thin 2")

    def _activate(self, set_up_pool=""):
        self.guest.run(f"""set -e
            dmsetup create metadata --table '0 {self.METADATA_SIZE} linear /dev/vda 0'
            dmsetup create data --table '0 {self.WHOLE_DISK} linear /dev/vda {self.METADATA_SIZE}'
            dmsetup create pool --table '{self._pool_table()}'
            {set_up_pool}
            dmsetup create volume --table '0 {VOLUME_SIZE} thin /dev/mapper/pool 1'
            dmsetup create neighbour --table '0 {self.WHOLE_DISK} thin /dev/mapper/pool 2'""")

    def _pool_status(self):
        return self.guest.run("dmsetup status --noflush pool").split()

    def fill_pool(self, blocks_left):
        """Fills the pool until `blocks_left` blocks are free. The volume's own writes wait meanwhile, so that
        the number is exact."""
        self.guest.run("dmsetup suspend --nolockfs --noflush volume")
        used, total = map(int, self._pool_status()[5].split("/"))
        size = max(total - used - blocks_left, 0) * self.BLOCK * SECTOR
        # A direct read from the unused end of the disk takes less emulation than a read from /dev/zero.
        source = f"if=/dev/vda skip={SIZE - size} count={size} iflag=direct,skip_bytes,count_bytes"
        target = f"of=/dev/mapper/neighbour seek={self.neighbour_bytes} oflag=direct,seek_bytes"
        self.guest.run(f"dd bs=4M {source} {target} && dmsetup resume volume")
        self.neighbour_bytes += size

    def pool_has_run_out(self):
        return "out_of_data_space" in self._pool_status()

    def extend_pool(self):
        self.pool_size += self.GROWTH
        self.guest.run(f"dmsetup load pool --table '{self._pool_table()}' && dmsetup resume pool")
