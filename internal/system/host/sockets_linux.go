package host

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// sockets returns the TCP sockets with a local port. See proc_net_tcp in the kernel's documentation.
func sockets(port uint16) (found []Socket) {
	const local, user, inode = 1, 7, 9 // columns
	suffix, self := fmt.Sprintf(":%04X", port), strconv.Itoa(os.Geteuid())
	for _, path := range []string{"/proc/self/net/tcp", "/proc/self/net/tcp6"} {
		table, _ := os.ReadFile(path) // a kernel may lack IPv6
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if len(fields) <= inode || fields[inode] == "0" { // no process has it, so its user is unknown
				continue
			}
			if ip, matches := strings.CutSuffix(fields[local], suffix); matches {
				found = append(found, Socket{fields[inode], netip.AddrPortFrom(parseTableIP(ip), port), fields[user] == self || fields[user] == "0"})
			}
		}
	}
	return found
}

// parseTableIP reads an IP address as hexadecimal 32-bit words in the machine's byte order.
func parseTableIP(digits string) netip.Addr {
	var bytes []byte
	for word := range slices.Chunk([]byte(digits), 8) {
		value, _ := strconv.ParseUint(string(word), 16, 32) // the kernel has written it
		bytes = binary.NativeEndian.AppendUint32(bytes, uint32(value))
	}
	ip, _ := netip.AddrFromSlice(bytes)
	return ip
}
