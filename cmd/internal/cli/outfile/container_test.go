//go:build long

package outfile

import (
	"runtime"
	"strings"
	"testing"
)

func TestWhichMountsOutlastTheContainer(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("containers have Linux's paths")
	}
	m := parseMounts(strings.ReplaceAll(`1 0 0:50 / / rw - overlay overlay rw
2 1 0:53 / /proc rw - proc proc rw
3 1 0:54 / /dev rw - tmpfs tmpfs rw
4 3 0:57 / /dev/shm rw - tmpfs shm rw
5 1 8:1 /home/ada /project rw - ext4 /dev/sda1 rw
6 1 8:1 /var/lib/docker/volumes/convoy_client-cache/_data /cache rw - ext4 /dev/sda1 rw
7 1 8:1 /var/lib/docker/volumes/ID/_data /data rw - ext4 /dev/sda1 rw
8 1 8:1 /var/lib/docker/containers/ID/hosts /etc/hosts rw - ext4 /dev/sda1 rw
9 1 8:17 / /mnt/my\040disk rw - ext4 /dev/sdb1 rw
10 1 0:30 / /tmp/memory rw - tmpfs tmpfs rw
11 4 0:24 /runs /dev/shm/runs rw - tmpfs tmpfs rw
12 7 8:1 /data/photos /data/photos rw - ext4 /dev/sda1 rw
13 5 8:1 /var/lib/docker/volumes/ID/_data /project/scratch rw - ext4 /dev/sda1 rw
14 1 8:1 /var/lib/docker/volumes/ID/_data/checkout /ci rw - ext4 /dev/sda1 rw
`, "ID", strings.Repeat("0f", 32)))
	for want, places := range map[bool][]string{
		true:  {"/project", "/project/a/b", "/cache/a", "/mnt/my disk/a", "/tmp/memory/a", "/dev/shm/runs/a", "/data/photos/a", "/ci/a"},
		false: {"/", "/a", "/projects", "/tmp/a", "/dev/a", "/dev/shm/a", "/data", "/data/a", "/etc/hosts", "/mnt/my", "/project/scratch/a"},
	} {
		for _, place := range places {
			if m.keeps(place) != want {
				t.Errorf("%s is kept: %v", place, !want)
			}
		}
	}
}
