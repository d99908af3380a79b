package host

import (
	"io/fs"
	"math"
	"strings"
	"testing"
	"testing/fstest"
)

// What Linux shows a process in its containers, with all that it has no part in.
func TestCgroupMemory(t *testing.T) {
	const none, high = int64(math.MaxInt64), "9223372036854771712\n" // version 1's word for no limit
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"no control groups", nil, none},
		{"version 2 in a container", map[string]string{
			"proc/self/cgroup":         "0::/\n",
			"proc/self/mountinfo":      "22 1 0:20 / / rw - overlay overlay rw\n30 22 0:26 / /sys/fs/cgroup ro,nosuid - cgroup2 cgroup rw,nsdelegate\n",
			"sys/fs/cgroup/memory.max": "629145600\n",
		}, 600 << 20},
		{"the limit of a group around it", map[string]string{
			"proc/self/cgroup":                                 "0::/user.slice/me/run.scope\n",
			"proc/self/mountinfo":                              "30 22 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/user.slice/memory.max":              "1073741824\n",
			"sys/fs/cgroup/user.slice/me/memory.max":           "2147483648\n",
			"sys/fs/cgroup/user.slice/me/run.scope/memory.max": "max\n",
			"sys/fs/cgroup/other.slice/memory.max":             "1\n",
		}, 1 << 30},
		{"throttling begins below the limit", map[string]string{
			"proc/self/cgroup":              "0::/a/b\n",
			"proc/self/mountinfo":           "30 22 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/a/memory.high":   "1048576\n",
			"sys/fs/cgroup/a/b/memory.high": "max\n",
			"sys/fs/cgroup/a/b/memory.max":  "2097152\n",
		}, 1 << 20},
		{"version 1 in a container that sees the host's names", map[string]string{
			"proc/self/cgroup":                           "12:cpu,cpuacct:/docker/f00\n4:memory:/docker/f00\n0::/system.slice/docker.service\n",
			"proc/self/mountinfo":                        "40 30 0:31 /docker/f00 /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n41 30 0:32 /docker/f00 /sys/fs/cgroup/memory ro master:15 - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "943718400\n",
		}, 900 << 20},
		{"version 1 without a limit", map[string]string{
			"proc/self/cgroup":                             "4:memory:/a\n",
			"proc/self/mountinfo":                          "41 30 0:32 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":   high,
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": high,
		}, 9223372036854771712},
		{"a group outside of what it sees", map[string]string{
			"proc/self/cgroup":         "0::/../../elsewhere\n",
			"proc/self/mountinfo":      "30 22 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
			"sys/fs/cgroup/memory.max": "1048576\n",
		}, 1 << 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			system := fstest.MapFS{}
			for name, text := range c.files {
				system[name] = &fstest.MapFile{Data: []byte(text), Mode: fs.ModePerm}
			}
			if got := cgroupMemory(system); got != c.want {
				t.Errorf("%d bytes, want %d", got, c.want)
			}
		})
	}
}

func TestMemory(t *testing.T) {
	if n := Memory(); n < 64<<20 {
		t.Errorf("this process may have %d bytes: want what the tests run in", n)
	}
}

func TestBytes(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0 B", 615: "615 B", 1_113_000: "1.06 MiB", 1023 << 10: "1023 KiB", 600<<20 + 1: "600 MiB", 5 << 29: "2.5 GiB",
		-3 << 10: "-3 KiB", math.MaxInt64: "8 EiB",
	} {
		if got := Bytes(n); got != want {
			t.Errorf("%d bytes read %q, want %q", n, got, want)
		}
	}
	for more, want := range map[int64]string{1: "2.000000001 GiB", 1 << 20: "2.001 GiB", 1 << 29: "2.5 GiB"} {
		got := Shortage{What: "it", Need: 2<<30 + more, Have: 2 << 30}.Error()
		if !strings.Contains(got, "about "+want+" of memory, and this process has 2 GiB") {
			t.Errorf("%d bytes too few: %s", more, got)
		}
	}
}
