//go:build unix

package bus

import (
	"net"
	"syscall"
)

// writeNow writes as much of b as a TCP connection takes without waiting. It leaves
// errors to the ordinary write of the rest.
func writeNow(conn net.Conn, b []byte) (n int) {
	tcp, is := conn.(*net.TCPConn)
	if !is {
		return 0
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Write(func(fd uintptr) bool {
			n, _ = syscall.Write(int(fd), b)
			return true
		})
	}
	return max(n, 0)
}
