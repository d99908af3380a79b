//go:build unix

package bus

import (
	"net"
	"syscall"
)

// writeNonBlocking writes as much of b as the kernel accepts without blocking, and returns the number of
// bytes written. It returns 0 if conn is not a TCP connection. It ignores errors, because the blocking
// write of the remaining bytes reports them.
func writeNonBlocking(conn net.Conn, b []byte) (n int) {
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
