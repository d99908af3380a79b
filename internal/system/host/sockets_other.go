//go:build !linux && !windows

package host

import (
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// sockets returns the TCP sockets that have a port at either end. It asks lsof, which is part of macOS,
// because the system's own table needs cgo. Only root sees the sockets of other accounts.
func sockets(port uint16) (found []Socket) {
	out, _ := exec.Command("/usr/sbin/lsof", "-n", "-P", "-F", "un", "-i", "TCP:"+strconv.Itoa(int(port))).Output() // it fails if it finds none
	own := false
	for line := range strings.FieldsSeq(string(out)) {
		switch field, value := line[0], line[1:]; field {
		case 'u': // the user of the following sockets
			own = value == strconv.Itoa(os.Geteuid()) || value == "0"
		case 'n':
			value, _, _ = strings.Cut(value, "->")
			if local, err := netip.ParseAddrPort(strings.Replace(value, "*", "0.0.0.0", 1)); err == nil {
				found = append(found, Socket{local: local, own: own})
			}
		}
	}
	return found
}
