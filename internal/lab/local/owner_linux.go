package local

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"convoy/internal/system/host"
)

// ownerOf names which of some processes has the socket whose own end is address;
// "" if none has. The kernel gives its table page by page, and a socket can slip
// through while others come and go, so one look is not enough.
func ownerOf(address netip.AddrPort, pids map[int]string) string {
	const looks = 5
	for i := range looks {
		for _, socket := range host.SocketsAt(address) {
			for pid, name := range pids {
				if hasSocket(pid, "socket:["+socket.Inode+"]") {
					return name
				}
			}
		}
		time.Sleep(time.Duration(i) * time.Millisecond)
	}
	return ""
}

func hasSocket(pid int, socket string) bool {
	folder := fmt.Sprintf("/proc/%d/fd", pid)
	list, err := os.ReadDir(folder)
	if err != nil {
		return false
	}
	for _, entry := range list {
		if to, err := os.Readlink(filepath.Join(folder, entry.Name())); err == nil && to == socket {
			return true
		}
	}
	return false
}
