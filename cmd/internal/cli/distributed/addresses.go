package distributed

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/system/bounded"
)

// ownHost is an IP address of this machine.
type ownHost struct {
	ip       net.IP
	megabits int // the speed of its interface, 0 if unknown
	virtual  bool
}

// ownHosts returns this machine's IP addresses. A host's name often leads to the slow management
// network, or to loopback.
func ownHosts() []string {
	var all []ownHost
	interfaces, _ := net.Interfaces() // none after an error
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if n, is := a.(*net.IPNet); is && i.Flags&net.FlagRunning != 0 && n.IP.IsGlobalUnicast() {
				all = append(all, describe(n.IP, filepath.Join("/sys/class/net", i.Name)))
			}
		}
	}
	return rank(all)
}

// describe reads what Linux says about an interface. Other systems have no such folder.
func describe(ip net.IP, dir string) ownHost {
	text, _ := bounded.ReadFile(filepath.Join(dir, "speed"), bounded.Small)
	megabits, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	_, err := os.Stat(filepath.Join(dir, "bridge")) // such as Docker's, whose speed is made up
	return ownHost{ip, max(megabits, 0), err == nil}
}

// rank puts the fastest network first, and IPv4 before IPv6.
func rank(all []ownHost) (hosts []string) {
	last := func(is bool) int {
		if is {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b ownHost) int {
		return cmp.Or(last(a.virtual)-last(b.virtual), b.megabits-a.megabits, last(a.ip.To4() == nil)-last(b.ip.To4() == nil))
	})
	for _, h := range all {
		hosts = append(hosts, h.ip.String())
	}
	if len(hosts) == 0 {
		return []string{"127.0.0.1"}
	}
	return hosts
}
