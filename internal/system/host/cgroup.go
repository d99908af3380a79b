package host

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// A hierarchy of control groups is where a Linux process finds the memory limits of
// its containers: version 2 has one for everything, version 1 one for memory.
type hierarchy struct {
	group string   // of this process, as in /proc/self/cgroup
	files []string // which hold a group's limits
	mount string   // where the hierarchy's files are, without the leading slash
	root  string   // the group whose files are at mount
}

// cgroupMemory is the least limit of the process's group and all groups around it,
// read from system, the root of the file system.
func cgroupMemory(system fs.FS) int64 {
	least := int64(math.MaxInt64)
	for _, h := range hierarchies(system) {
		// A group that the process cannot see, above its container, reads "/..".
		below := path.Clean("/" + strings.TrimPrefix(path.Clean("/"+h.group), strings.TrimSuffix(h.root, "/")))
		for {
			for _, file := range h.files {
				limit := lines(system, path.Join(h.mount, below, file))[0]
				if n, err := strconv.ParseUint(limit, 10, 64); err == nil { // not "max"
					least = min(least, known(n))
				}
			}
			if below == "/" {
				break
			}
			below = path.Dir(below)
		}
	}
	return least
}

func hierarchies(system fs.FS) (found []hierarchy) {
	two := hierarchy{files: []string{"memory.max", "memory.high"}} // above high, the kernel stalls the process
	one := hierarchy{files: []string{"memory.limit_in_bytes"}}
	for _, line := range lines(system, "proc/self/cgroup") { // 4:memory:/group, or 0::/group
		switch parts := strings.SplitN(line, ":", 3); {
		case len(parts) < 3:
		case parts[1] == "":
			two.group = parts[2]
		case has(parts[1], "memory"):
			one.group = parts[2]
		}
	}
	for _, line := range lines(system, "proc/self/mountinfo") {
		// 30 24 0:26 /root /sys/fs/cgroup rw,nosuid … - cgroup2 cgroup rw
		where, what, _ := strings.Cut(line, " - ")
		at, kind := strings.Fields(where), strings.Fields(what)
		if len(at) < 5 || len(kind) < 3 {
			continue
		}
		h := two
		switch {
		case kind[0] == "cgroup2":
		case kind[0] == "cgroup" && has(kind[2], "memory"):
			h = one
		default:
			continue
		}
		if h.group != "" {
			h.root, h.mount = at[3], strings.TrimPrefix(at[4], "/")
			found = append(found, h)
		}
	}
	return found
}

func has(list, word string) bool { return strings.Contains(","+list+",", ","+word+",") }

func lines(system fs.FS, name string) []string {
	text, _ := fs.ReadFile(system, name) // other kernels have no such file
	return strings.Split(string(text), "\n")
}
