# shellcheck shell=bash
# For scripts that give a pod an ext4 image as its disk, at $work/disk-POD. Source it after lib.sh or pods.sh.
# shellcheck disable=SC2154 # lib.sh sets the variables.

PATH=$PATH:/usr/sbin:/sbin

skip() {
  echo "SKIPPED: no pod gets a disk of its own, since $*"
  exit 0
}

[ "$(id -u)" = 0 ] || skip 'only root can mount an image'
for program in mkfs.ext4 losetup python3; do command -v "$program" >/dev/null || skip "$program is missing"; done

# make_disk POD MIB
make_disk() {
  mkdir -p "$work/disk-$1"
  truncate -s "$2M" "$work/image-$1"
  mkfs.ext4 -q -J size=16 "$work/image-$1"
  mount_disk "$1" || skip 'no loop device can be mounted here'
}

unmount_disks() {
  local disk
  for disk in "$work"/disk-*; do
    if mountpoint -q "$disk"; then umount "$disk"; fi
  done
}

mount_disk() { mount -o loop "$work/image-$1" "$work/disk-$1"; }

# Shutting down any other file system would destroy the machine's unsaved work. So the descriptor that gets the request must
# first prove to be on the loop device of this image.
shut_down_disk() {
  python3 - "$work/image-$1" "$work/disk-$1" <<'PYTHON'
import fcntl, os, pathlib, struct, sys

EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587D, 2
image, disk = sys.argv[1:]
descriptor = os.open(disk, os.O_RDONLY)
device = os.fstat(descriptor).st_dev
backing = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
if not (backing.exists() and os.path.samefile(backing.read_text().rstrip("\n"), image)):
    sys.exit(f"{disk} is not on {image}, and is left alone")
fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
PYTHON
}

is_detached() { [ -z "$(losetup --associated "$work/image-$1")" ]; }

# Takes the power from the disk of a pod that has been killed, and mounts the disk again. A killed process leaves its unsynced
# writes in the page cache, which the shutdown then drops. The control file proves that.
cut_power_of() {
  echo 'never synced' >"$work/disk-$1/control"
  shut_down_disk "$1"
  umount "$work/disk-$1"
  eventually is_detached "$1"
  mount_disk "$1"
  if grep -qs 'never synced' "$work/disk-$1/control"; then fail "disk $1 has kept a file that was never synced"; fi
  rm -f "$work/disk-$1/control"
}
